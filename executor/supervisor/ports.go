package supervisor

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
)

// ErrNotListening is returned when no process of an attempt listens on a port, even if another
// process does.
var ErrNotListening = errors.New("no process of this attempt listens on the port")

// socket is a listening TCP socket.
type socket struct {
	at    netip.AddrPort
	inode string
}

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
		for _, host := range s.hosts() {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", netip.AddrPortFrom(host, port).String())
			if err != nil {
				failed = errors.Join(failed, err)
				continue
			}
			// If the socket is still listening, no other process can have accepted the connection.
			if now := listening(port); !slices.Contains(now, s) || slices.ContainsFunc(now, func(x socket) bool { return x != s && takes(x, host) }) {
				return nil, errors.Join(fmt.Errorf("connect to port %d: %w", port, ErrNotListening), conn.Close())
			}
			return conn, nil
		}
	}
	return nil, fmt.Errorf("connect to port %d: %w", port, failed)
}

// hosts returns the addresses at which a socket is reachable from this machine, best first.
func (s socket) hosts() []netip.Addr {
	four := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	switch a := s.at.Addr(); {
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
func takes(s socket, host netip.Addr) bool {
	a := s.at.Addr()
	return a == host || a.IsUnspecified() && a.Is4() == host.Is4()
}

// ownSockets returns the sockets in all that a process of the attempt has open.
func ownSockets(l Life, all []socket) []socket {
	if len(all) == 0 {
		return nil
	}
	var own []socket
	mark := markVar + "=" + Mark(l.Nonce)
	below := map[int]bool{}
	if hasEnv(l.Supervisor.PID, nonceVar+"="+l.Nonce) {
		for _, p := range descendants(l.Supervisor.PID) {
			below[p.PID] = true
		}
	}
	for _, p := range allProcs() {
		// Container processes descend from another daemon.
		if !below[p.PID] && !hasEnv(p.PID, mark) {
			continue
		}
		files := openFiles(p.PID)
		for _, s := range all {
			if slices.Contains(files, "socket:["+s.inode+"]") && !slices.Contains(own, s) {
				own = append(own, s)
			}
		}
	}
	return own
}

// listening lists the sockets that listen on a port of this machine.
func listening(port uint16) []socket {
	var found []socket
	for _, table := range []string{"tcp", "tcp6"} {
		data, _ := os.ReadFile("/proc/self/net/" + table) // a machine may have only one of them
		for line := range strings.Lines(string(data)) {
			f := strings.Fields(line)
			if len(f) <= 9 || f[3] != "0A" {
				continue
			}
			if at, err := readAddress(f[1]); err == nil && at.Port() == port {
				found = append(found, socket{at, f[9]})
			}
		}
	}
	return found
}

// readAddress parses ADDRESS:PORT as the kernel formats it, in 32-bit words of native byte order.
func readAddress(text string) (netip.AddrPort, error) {
	host, port, _ := strings.Cut(text, ":")
	raw, err := hex.DecodeString(host)
	if err != nil || len(raw)%4 != 0 {
		return netip.AddrPort{}, fmt.Errorf("read the address %q: invalid host", text)
	}
	for i := 0; i < len(raw); i += 4 {
		binary.NativeEndian.PutUint32(raw[i:], binary.BigEndian.Uint32(raw[i:]))
	}
	n, err := strconv.ParseUint(port, 16, 16)
	addr, ok := netip.AddrFromSlice(raw)
	if err != nil || !ok {
		return netip.AddrPort{}, fmt.Errorf("read the address %q: invalid format", text)
	}
	return netip.AddrPortFrom(addr, uint16(n)), nil
}
