package mesh

import (
	"net"

	"golang.org/x/sys/unix"
)

// Background marks a mesh connection as bulk traffic: the kernel queues few unsent bytes for it,
// and its packets get a low priority. Both are hints, so errors and other connections are ignored.
func Background(conn net.Conn) {
	const (
		unsent     = 512 << 10
		throughput = 0x08 // IPTOS_THROUGHPUT, which Linux maps to its bulk priority band
	)
	c, ok := conn.(*Conn)
	if !ok {
		return
	}
	tcp, ok := c.raw.Conn.(*net.TCPConn)
	if !ok {
		return
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsent)
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_TOS, throughput)
	})
}
