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

// transport carries memberlist's packets and streams. The library's own allocates 64 KiB for each packet that arrives, which was nearly all the
// garbage of a resting node, and cannot be closed while nobody takes its packets.
type transport struct {
	tcp     *net.TCPListener
	udp     *net.UDPConn
	packets chan *memberlist.Packet
	streams chan net.Conn
	log     *slog.Logger
	// now gives the address to use for the one that memberlist believes in; see Gossip.whereNow.
	now func(memberlist.Address) memberlist.Address

	closing   sync.Once
	closed    chan struct{}
	listening sync.WaitGroup
}

const (
	maxPacket = 64 << 10
	// socketBuffer takes the reports of all machines at once. The kernel gives less where it must.
	socketBuffer = 2 << 20
	// errorPause keeps a listener that fails, such as without free descriptors, from spinning.
	errorPause = 100 * time.Millisecond
)

// listen takes a port for TCP and UDP.
func listen(ip net.IP, port int, log *slog.Logger) (*transport, error) {
	tcp, err := net.ListenTCP("tcp", &net.TCPAddr{IP: ip, Port: port})
	if err != nil {
		return nil, err
	}
	t := &transport{tcp: tcp, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn), log: log, closed: make(chan struct{})}
	if t.udp, err = net.ListenUDP("udp", &net.UDPAddr{IP: ip, Port: t.port()}); err != nil {
		return nil, errors.Join(err, tcp.Close())
	}
	_ = t.udp.SetReadBuffer(socketBuffer) // the default will do otherwise
	return t, nil
}

// serve passes on packets and streams; until then they wait in the kernel. Call it when memberlist knows its own node. memberlist starts to read
// before that, and then ignores a claim that the node has left, or lists its own node as dead and never refutes anything again.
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
			_ = conn.Close() // nothing was said on it
		}
	}
}

// pause waits after an error, and says whether to go on.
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
