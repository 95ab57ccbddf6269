package membership

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// Place is the host at which the others reach this node.
type Place struct {
	Host string // an IP address, or a user-specified name
	// Told is set if the user specified the host. It then also applies to a port that is bound to a
	// specific address.
	Told bool
	// Sure is set if the host is certain: the user specified it, or it is the source address of
	// packets to other machines. Otherwise it is a guess, and the first address that a route
	// confirms replaces it.
	Sure bool
}

// At returns the host:port at which the others reach a locally bound port.
func (p Place) At(bound string) string {
	host, port, err := net.SplitHostPort(bound)
	if err != nil || (IsAddress(host) && !p.Told) {
		return bound
	}
	return net.JoinHostPort(p.Host, port)
}

// IsAddress reports whether host is a specific IP address rather than a wildcard or a name.
func IsAddress(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && !ip.IsUnspecified()
}

// CurrentPlace holds the current Place, which can change while the node runs.
type CurrentPlace struct {
	mu  sync.Mutex
	now Place
}

func (w *CurrentPlace) Get() Place {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.now
}

func (w *CurrentPlace) Set(p Place) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.now = p
}

// interfaces holds the kernel's information about this machine's addresses.
type interfaces struct {
	own    []netip.Addr // candidate addresses, likeliest first
	likely int          // how many belong to NICs, not software devices
	// toward and outward return the source address of packets to other members and to the rest of
	// the world, respectively.
	toward, outward func() netip.Addr
}

// choose returns the address to advertise. The advertised address is retained as long as the
// machine has it, because a VPN that comes up changes the routes but not where the machine is. A
// lost address is retained until there is another, since it usually comes back.
func (i interfaces) choose(now Place) Place {
	was, _ := netip.ParseAddr(now.Host)
	if now.Sure && slices.Contains(i.own, was) {
		return now
	}
	for _, ask := range []func() netip.Addr{i.toward, i.outward} {
		if ip := ask(); ip.IsValid() && !ip.IsLoopback() {
			return Place{Host: ip.String(), Sure: true}
		}
	}
	switch {
	case slices.Contains(i.own, was):
		return now
	case i.likely > 0: // a network without any routes
		return Place{Host: i.own[0].String()}
	case was.IsValid() && !was.IsLoopback():
		return now
	case len(i.own) > 0:
		return Place{Host: i.own[0].String()}
	}
	return Place{Host: "127.0.0.1"}
}

// FindPlace queries the kernel for the address at which the others reach this machine. now is the
// Place in use so far, and toward returns the source address of packets to other members.
func FindPlace(now Place, toward func() netip.Addr) Place {
	own, likely := OwnAddresses()
	return interfaces{own: own, likely: likely, outward: sourceOutward, toward: toward}.choose(now)
}

// likelyAddress returns the address to advertise when no better one is known.
func likelyAddress() string {
	return FindPlace(Place{}, func() netip.Addr { return netip.Addr{} }).Host
}

// towardTries and towardLimit bound the route lookups for other members, because a member may have
// a name that does not currently resolve.
const (
	towardTries = 3
	towardLimit = 500 * time.Millisecond
)

// SourceToward queries the kernel for the source address of packets to the first routable one of
// machines. It sends nothing.
func SourceToward(ctx context.Context, machines []string) netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, towardLimit)
	defer cancel()
	for _, to := range machines[:min(towardTries, len(machines))] {
		conn, err := (&net.Dialer{}).DialContext(ctx, "udp", to)
		if err != nil {
			continue
		}
		from, err := netip.ParseAddrPort(conn.LocalAddr().String())
		conn.Close()
		if ip := from.Addr().Unmap().WithZone(""); err == nil && !ip.IsLoopback() {
			return ip
		}
	}
	return netip.Addr{}
}
