package notify

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Any user who submits experiments chooses where notifications go, so notifications must not reach
// addresses that only the machine itself should access: its own services and cloud metadata
// services, which issue credentials. The lab's network is allowed, because mail servers and
// Mattermost run there.

// permitted reports whether notifications may be sent to an address.
func permitted(ip netip.Addr) bool {
	ip = ip.WithZone("")
	if inner, is := embedded(ip); is {
		return permitted(inner)
	}
	if !ip.IsValid() || ip.IsUnspecified() || ip.IsLoopback() || ip.IsMulticast() || ip.IsLinkLocalUnicast() {
		return false
	}
	for _, p := range []string{
		"0.0.0.0/8", "240.0.0.0/4", // "this network", reserved and broadcast
		"fec0::/10", "100::/64", // deprecated site-local, and discard-only
		// Alibaba, Azure, Oracle metadata; others are link-local.
		"100.100.100.200/32", "168.63.129.16/32", "192.0.0.0/24",
		"fd00:ec2::/32", "fd20:ce::/32", // Amazon and Google metadata over IPv6
	} {
		if netip.MustParsePrefix(p).Contains(ip) {
			return false
		}
	}
	return true
}

// embedded returns the IPv4 address that is embedded in an IPv6 address.
func embedded(ip netip.Addr) (netip.Addr, bool) {
	if ip.Is4In6() {
		return ip.Unmap(), true
	}
	if !ip.Is6() {
		return netip.Addr{}, false
	}
	b := ip.As16()
	last := netip.AddrFrom4([4]byte(b[12:]))
	for _, form := range []struct {
		prefix string
		inner  netip.Addr
	}{
		{"64:ff9b::/96", last},                                                  // NAT64
		{"64:ff9b:1::/48", last},                                                // local-use NAT64
		{"2002::/16", netip.AddrFrom4([4]byte(b[2:6]))},                         // 6to4
		{"2001::/32", netip.AddrFrom4([4]byte{^b[12], ^b[13], ^b[14], ^b[15]})}, // Teredo
	} {
		if netip.MustParsePrefix(form.prefix).Contains(ip) {
			return form.inner, true
		}
	}
	if b[10] == 0x5e && b[11] == 0xfe && b[9] == 0 && b[8]&^2 == 0 { // ISATAP
		return last, true
	}
	// The deprecated form ::1.2.3.4. The addresses :: and ::1 embed nothing.
	if [12]byte(b[:12]) == [12]byte{} && (b[12] != 0 || b[13] != 0) {
		return last, true
	}
	return netip.Addr{}, false
}

// dialer connects only to addresses that may receive notifications. It resolves names itself and
// dials the address that it checked, so a second DNS response cannot change the destination.
type dialer struct {
	allow  func(netip.Addr) bool
	lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)
	dial   func(ctx context.Context, network, address string) (net.Conn, error)
}

func newDialer(allow func(netip.Addr) bool) *dialer {
	if allow == nil {
		allow = permitted
	}
	return &dialer{allow: allow, lookup: net.DefaultResolver.LookupNetIP, dial: (&net.Dialer{Timeout: 10 * time.Second}).DialContext}
}

// DialContext has the signature that net/http and go-mail require.
func (d *dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}
	all, err := d.lookup(ctx, "ip", host)
	if err != nil {
		return nil, fmt.Errorf("look up %s: %w", host, err)
	}
	var failed []error
	for _, ip := range all {
		if !d.allow(ip) {
			failed = append(failed, message.Err("notify.forbidden_address", "host", host, "address", ip.String()))
			continue
		}
		conn, err := d.dial(ctx, "tcp", net.JoinHostPort(ip.String(), port))
		if err == nil {
			return conn, nil
		}
		failed = append(failed, err)
	}
	if len(failed) == 0 {
		return nil, fmt.Errorf("look up %s: no address", host)
	}
	return nil, errors.Join(failed...)
}
