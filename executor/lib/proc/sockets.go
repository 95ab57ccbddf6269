package proc

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// Listener is a listening socket.
type Listener struct {
	Target string         // as in the File of a process that has it open
	Addr   netip.AddrPort // TCP only
	UID    int            // TCP only
}

// TCPListeners returns the listening TCP sockets of a process's network namespace, IPv4 first.
func (d Dir) TCPListeners() (found []Listener) {
	const listening = "0A"
	for line := range strings.Lines(d.Read("net/tcp") + d.Read("net/tcp6")) {
		f := strings.Fields(line)
		if len(f) < 10 || f[3] != listening {
			continue
		}
		addr, addrErr := parseAddress(f[1])
		uid, uidErr := strconv.Atoi(f[7])
		if addrErr == nil && uidErr == nil {
			found = append(found, Listener{Target: "socket:[" + f[9] + "]", Addr: addr, UID: uid})
		}
	}
	return found
}

// UnixListeners returns the listening Unix sockets of a process's network namespace.
func (d Dir) UnixListeners() (found []Listener) {
	const listening = "00010000"
	for line := range strings.Lines(d.Read("net/unix")) {
		if f := strings.Fields(line); len(f) > 6 && f[3] == listening {
			found = append(found, Listener{Target: "socket:[" + f[6] + "]"})
		}
	}
	return found
}

// Is reports whether an open file is the socket.
func (l Listener) Is(f File) bool { return f.Target == l.Target }

// parseAddress parses ADDRESS:PORT as the kernel formats it, in 32-bit words of native byte order.
func parseAddress(text string) (netip.AddrPort, error) {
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
