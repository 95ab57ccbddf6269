package session

import (
	"context"
	"errors"
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// Channel types of forwarded connections.
const (
	directTCP     = "direct-tcpip"
	directUnix    = "direct-streamlocal@openssh.com"
	forwardedTCP  = "forwarded-tcpip"
	forwardedUnix = "forwarded-streamlocal@openssh.com"
	forwardedAuth = "auth-agent@openssh.com"
)

const dialTimeout = 30 * time.Second

// tcpForward is the payload of a channel that carries a TCP connection.
type tcpForward struct {
	Host       string
	Port       uint32
	OriginHost string
	OriginPort uint32
}

// tcpAddress is the payload of a request to listen on a port.
type tcpAddress struct {
	Host string
	Port uint32
}

func (a tcpAddress) String() string {
	return net.JoinHostPort(a.Host, strconv.FormatUint(uint64(a.Port), 10))
}

// forwardLocal connects a channel to the address that it names (ssh -L, -D and -W).
func (s *server) forwardLocal(ctx context.Context, request ssh.NewChannel) {
	var network, address string
	var err error
	if request.ChannelType() == directTCP {
		var to tcpForward
		err = ssh.Unmarshal(request.ExtraData(), &to)
		network = "tcp"
		address = tcpAddress{to.Host, to.Port}.String()
	} else {
		var to struct {
			Path     string
			Reserved []byte `ssh:"rest"`
		}
		err = ssh.Unmarshal(request.ExtraData(), &to)
		network = "unix"
		address = to.Path
	}
	var conn net.Conn
	if err == nil {
		conn, err = (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, address)
	}
	if err != nil {
		_ = request.Reject(ssh.ConnectionFailed, err.Error()) // the client may be gone
		return
	}
	defer func() { _ = conn.Close() }()
	if ch, requests, err := request.Accept(); err == nil {
		s.splice(ctx, ch, requests, conn)
	}
}

// splice copies between a channel and a connection, and forwards the end of each direction
// separately. It closes the channel.
func (s *server) splice(ctx context.Context, ch ssh.Channel, requests <-chan *ssh.Request, conn net.Conn) {
	// Copy and close errors only mean that one side is gone, which the other learns from the close.
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	s.work.Go(func() {
		ssh.DiscardRequests(requests)
		// The channel is closed. Data that it has buffered is still delivered.
		_ = conn.SetReadDeadline(time.Unix(1, 0))
	})
	var inbound sync.WaitGroup
	inbound.Go(func() {
		if _, err := io.Copy(s.activity.meter(conn, false), ch); err != nil {
			_ = ch.Close()
		} else if half, ok := conn.(interface{ CloseWrite() error }); ok {
			_ = half.CloseWrite()
		}
	})
	if _, err := io.Copy(s.activity.meter(ch, false), conn); err != nil {
		_ = ch.Close()
	} else {
		_ = ch.CloseWrite()
	}
	inbound.Wait()
	_ = ch.Close()
}

// handleGlobal handles the requests for remote forwards (ssh -R) until the connection ends. It
// rejects all others, which is also the expected reply to a keepalive.
func (s *server) handleGlobal(ctx context.Context, requests <-chan *ssh.Request) {
	for r := range requests {
		var reply []byte
		var tcp tcpAddress
		var local struct{ Path string }
		ok := s.failure == ""
		switch r.Type {
		case "tcpip-forward":
			if ok = ok && ssh.Unmarshal(r.Payload, &tcp) == nil; ok {
				reply, ok = s.listenTCP(ctx, tcp)
			}
		case "cancel-tcpip-forward":
			ok = ssh.Unmarshal(r.Payload, &tcp) == nil && s.unlisten(tcp.String())
		case "streamlocal-forward@openssh.com":
			ok = ok && ssh.Unmarshal(r.Payload, &local) == nil && s.listenUnix(ctx, local.Path)
		case "cancel-streamlocal-forward@openssh.com":
			ok = ssh.Unmarshal(r.Payload, &local) == nil && s.unlisten(local.Path)
		default:
			ok = false
		}
		_ = r.Reply(ok, reply) // the client may be gone
	}
	for address := range s.listeners {
		s.unlisten(address)
	}
}

// listenTCP listens on the loopback addresses, whichever host the client names, like sshd without
// GatewayPorts. The reply holds the port if the client left the choice to the server.
func (s *server) listenTCP(ctx context.Context, address tcpAddress) (reply []byte, ok bool) {
	if address.Port > math.MaxUint16 {
		return nil, false
	}
	four, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(address.Port)})
	if err != nil {
		return nil, false
	}
	if address.Port == 0 {
		address.Port = uint32(four.Addr().(*net.TCPAddr).Port)
		reply = ssh.Marshal(struct{ Port uint32 }{address.Port})
	}
	listeners := []net.Listener{four}
	if six, err := net.ListenTCP("tcp6", &net.TCPAddr{IP: net.IPv6loopback, Port: int(address.Port)}); err == nil {
		listeners = append(listeners, six) // IPv6 may be disabled
	}
	s.listeners[address.String()] = listeners
	for _, l := range listeners {
		s.forwardRemote(ctx, l, forwardedTCP, func(conn net.Conn) []byte {
			from := conn.RemoteAddr().(*net.TCPAddr)
			return ssh.Marshal(tcpForward{address.Host, address.Port, from.IP.String(), uint32(from.Port)})
		})
	}
	return reply, true
}

func (s *server) listenUnix(ctx context.Context, path string) bool {
	l, err := listenPrivate(ctx, path)
	if err != nil {
		return false
	}
	s.listeners[path] = []net.Listener{l}
	s.forwardRemote(ctx, l, forwardedUnix, func(net.Conn) []byte { return ssh.Marshal(struct{ Path, Reserved string }{Path: path}) })
	return true
}

// listenPrivate creates a Unix socket to which only this account can connect. Linux gives the file
// the mode that the socket has before it is bound.
func listenPrivate(ctx context.Context, path string) (net.Listener, error) {
	config := net.ListenConfig{Control: func(_, _ string, conn syscall.RawConn) error {
		var failed error
		err := conn.Control(func(fd uintptr) { failed = syscall.Fchmod(int(fd), 0o600) })
		return errors.Join(err, failed)
	}}
	return config.Listen(ctx, "unix", path)
}

func (s *server) unlisten(address string) bool {
	listeners, ok := s.listeners[address]
	for _, l := range listeners {
		_ = l.Close() // nothing is buffered
	}
	delete(s.listeners, address)
	return ok
}

// forwardRemote opens a channel to the client for each connection to l, until l is closed.
func (s *server) forwardRemote(ctx context.Context, l net.Listener, kind string, payload func(net.Conn) []byte) {
	s.work.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil { // closed, or out of descriptors for now
				if errors.Is(err, net.ErrClosed) || backoff.Sleep(ctx, 100*time.Millisecond) != nil {
					return
				}
				continue
			}
			s.work.Go(func() {
				defer func() { _ = conn.Close() }()
				if ch, requests, err := s.conn.OpenChannel(kind, payload(conn)); err == nil {
					s.splice(ctx, ch, requests, conn)
				}
			})
		}
	})
}

// agent returns the path of a socket that leads to the client's SSH agent until the connection
// ends, or "" if it cannot be created.
func (s *server) agent(ctx context.Context) string {
	s.agentOnce.Do(func() {
		dir, err := os.MkdirTemp("/tmp", "cvlab-agent-") // the run's TMPDIR may be too long for a socket
		if err != nil {
			return
		}
		path := filepath.Join(dir, "socket")
		l, err := listenPrivate(ctx, path)
		if err != nil {
			_ = os.Remove(dir) // only an empty directory would remain
			return
		}
		s.agentPath = path
		s.forwardRemote(ctx, l, forwardedAuth, func(net.Conn) []byte { return nil })
		s.work.Go(func() {
			<-ctx.Done()
			_ = l.Close()
			_ = os.Remove(dir)
		})
	})
	return s.agentPath
}
