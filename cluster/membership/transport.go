package membership

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// transport carries memberlist's packets and streams. The library's own transport allocates 64 KiB
// for each incoming packet, which would be nearly all the garbage of an idle node, and cannot be
// closed while its packets are not being consumed.
type transport struct {
	tcp     *net.TCPListener
	udp     *net.UDPConn
	packets chan *memberlist.Packet
	streams chan net.Conn
	log     *slog.Logger
	// now maps the address that memberlist has on record to the one to use; see Gossip.whereNow.
	now func(memberlist.Address) memberlist.Address

	closing   sync.Once
	closed    chan struct{}
	listening sync.WaitGroup
}

const (
	maxPacket = 64 << 10
	// socketBuffer is large enough for simultaneous reports from all machines. The kernel may grant
	// less.
	socketBuffer = 2 << 20
	// errorPause keeps a failing listener from spinning, for example when no file descriptors are
	// free.
	errorPause = 100 * time.Millisecond
)

// listen binds a port for TCP and UDP.
func listen(ip net.IP, port int, log *slog.Logger) (*transport, error) {
	tcp, err := net.ListenTCP("tcp", &net.TCPAddr{IP: ip, Port: port})
	if err != nil {
		return nil, err
	}
	t := &transport{tcp: tcp, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn), log: log, closed: make(chan struct{})}
	if t.udp, err = net.ListenUDP("udp", &net.UDPAddr{IP: ip, Port: t.port()}); err != nil {
		return nil, errors.Join(err, tcp.Close())
	}
	_ = t.udp.SetReadBuffer(socketBuffer) // the default size is acceptable
	return t, nil
}

// serve starts delivering packets and streams, which wait in the kernel until then. Call it once
// memberlist knows its own node. memberlist starts reading before that, and would then ignore a
// claim that the node has left, or list its own node as dead and never refute anything again.
func (t *transport) serve() {
	t.listening.Go(t.readPackets)
	t.listening.Go(t.acceptStreams)
}

func (t *transport) port() int { return t.tcp.Addr().(*net.TCPAddr).Port }

func (t *transport) readPackets() {
	buf := make([]byte, maxPacket)
	for {
		n, from, err := t.udp.ReadFrom(buf)
		if err != nil && !t.pause(err) {
			return
		}
		if n > 0 {
			select {
			case t.packets <- &memberlist.Packet{Buf: slices.Clone(buf[:n]), From: from, Timestamp: time.Now()}:
			case <-t.closed:
			}
		}
	}
}

func (t *transport) acceptStreams() {
	for {
		conn, err := t.tcp.Accept()
		if err != nil {
			if !t.pause(err) {
				return
			}
			continue
		}
		select {
		case t.streams <- conn:
		case <-t.closed:
			_ = conn.Close() // nothing was sent on it
		}
	}
}

// pause waits after an error and reports whether to continue.
func (t *transport) pause(err error) bool {
	select {
	case <-t.closed:
		return false
	case <-time.After(errorPause):
		t.log.Debug("listen for gossip", "error", err)
		return true
	}
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (t *transport) FinalAdvertiseAddr(address string, port int) (net.IP, int, error) {
	ip := net.ParseIP(address)
	if ip == nil {
		return nil, 0, fmt.Errorf("%q is not a valid gossip address", address)
	}
	if short := ip.To4(); short != nil {
		ip = short
	}
	return ip, port, nil
}

// WriteTo implements memberlist.Transport.
func (t *transport) WriteTo(b []byte, address string) (time.Time, error) {
	to, err := net.ResolveUDPAddr("udp", address)
	if err == nil {
		_, err = t.udp.WriteTo(b, to)
	}
	return time.Now(), err
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (t *transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return t.WriteTo(b, t.now(a).Addr)
}

// DialTimeout implements memberlist.Transport.
func (t *transport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", address, timeout)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(t.now(a).Addr, timeout)
}

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown implements memberlist.Transport.
func (t *transport) Shutdown() (err error) {
	t.closing.Do(func() {
		close(t.closed)
		err = errors.Join(t.tcp.Close(), t.udp.Close())
		t.listening.Wait()
	})
	return err
}
