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

// Anybody who submits experiments says where notifications go, so that must not open what only the machine itself may reach: its own
// services, and the service from which a cloud's machines get their keys. The lab's own network is open, because mail servers and Mattermost
// stand there.

// permitted says whether notifications may go to an address.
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
		"fec0::/10", "100::/64", // the old site-local addresses, and what is discarded
		"100.100.100.200/32", "168.63.129.16/32", "192.0.0.0/24", // metadata of Alibaba, Azure and Oracle; others use link-local addresses
		"fd00:ec2::/32", "fd20:ce::/32", // the same of Amazon and Google over IPv6
	} {
		if netip.MustParsePrefix(p).Contains(ip) {
			return false
		}
	}
	return true
}

// embedded gives the IPv4 address to which an IPv6 address leads.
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
		{"64:ff9b:1::/48", last},                                                // NAT64 of one network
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
	// The forgotten form ::1.2.3.4; :: and ::1 are addresses of their own.
	if [12]byte(b[:12]) == [12]byte{} && (b[12] != 0 || b[13] != 0) {
		return last, true
	}
	return netip.Addr{}, false
}

// dialer connects only to where notifications may go. It looks names up itself and connects to the address that it has checked, so no answer
// of a name server comes between.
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

// DialContext has the form that net/http and go-mail ask for.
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
