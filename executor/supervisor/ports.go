package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// ErrNotListening is returned when no process of an attempt listens on a port, even if another
// process does.
var ErrNotListening = errors.New("no process of this attempt listens on the port")

// Listens reports whether a process of an attempt is listening on a port.
func Listens(l Life, port uint16) bool { return len(ownSockets(l, listening(port))) > 0 }

// DialPort connects to a port on which a process of an attempt listens. It never connects to any
// other process, although the node itself and other users' programs also listen on this machine.
func DialPort(ctx context.Context, l Life, port uint16) (net.Conn, error) {
	own := ownSockets(l, listening(port))
	if len(own) == 0 {
		return nil, fmt.Errorf("connect to port %d: %w", port, ErrNotListening)
	}
	var failed error
	for _, s := range own {
		for _, host := range hosts(s) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", netip.AddrPortFrom(host, port).String())
			if err != nil {
				failed = errors.Join(failed, err)
				continue
			}
			// If the socket is still listening, no other process can have accepted the connection.
			if now := listening(port); !slices.Contains(now, s) || slices.ContainsFunc(now, func(x proc.Listener) bool { return x != s && takes(x, host) }) {
				return nil, errors.Join(fmt.Errorf("connect to port %d: %w", port, ErrNotListening), conn.Close())
			}
			return conn, nil
		}
	}
	return nil, fmt.Errorf("connect to port %d: %w", port, failed)
}

// hosts returns the addresses at which a socket is reachable from this machine, best first.
func hosts(s proc.Listener) []netip.Addr {
	four := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	switch a := s.Addr.Addr(); {
	case a == netip.IPv6Unspecified():
		// Dual-stack, or takes detects an IPv4 listener.
		return []netip.Addr{netip.IPv6Loopback(), four}
	case a == netip.IPv4Unspecified():
		return []netip.Addr{four}
	default:
		return []netip.Addr{a}
	}
}

// takes reports whether a socket could also receive a connection to host.
func takes(s proc.Listener, host netip.Addr) bool {
	a := s.Addr.Addr()
	return a == host || (a.IsUnspecified() && a.Is4() == host.Is4())
}

// ownSockets returns the sockets in all that a process of the attempt has open.
func ownSockets(l Life, all []proc.Listener) []proc.Listener {
	if len(all) == 0 {
		return nil
	}
	var own []proc.Listener
	mark := markVar + "=" + Mark(l.Nonce)
	below := map[int]bool{}
	if hasEnv(l.Supervisor.PID, nonceVar+"="+l.Nonce) {
		for _, p := range proc.Descendants(l.Supervisor.PID) {
			below[p.PID] = true
		}
	}
	for _, p := range proc.All() {
		// Container processes descend from another daemon.
		if !below[p.PID] && !hasEnv(p.PID, mark) {
			continue
		}
		files := p.Dir().Files()
		for _, s := range all {
			if slices.ContainsFunc(files, s.Is) && !slices.Contains(own, s) {
				own = append(own, s)
			}
		}
	}
	return own
}

// listening lists the sockets that listen on a port of this machine.
func listening(port uint16) []proc.Listener {
	return slices.DeleteFunc(proc.Self.TCPListeners(), func(s proc.Listener) bool { return s.Addr.Port() != port })
}
