package consensus

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/cluster/mesh"
)

// protocolRaft is the mesh protocol of the replicas among themselves.
const protocolRaft = "raft"

// address is where raft finds a server: "<id>@host:port". Raft's messages do not say whom they are for, so whoever sits
// at an address would answer for the server that sat there before; with the ID in the address, the dial checks the key.
// It also makes two servers at one host:port, an old one and its re-imaged self, two addresses.
func address(id, hostport string) raft.ServerAddress { return raft.ServerAddress(id + "@" + hostport) }

func splitAddress(a raft.ServerAddress) (id, hostport string, err error) {
	id, hostport, ok := strings.Cut(string(a), "@")
	if !ok || id == "" || hostport == "" {
		return "", "", fmt.Errorf("address %q is not ID@HOST:PORT", a)
	}
	return id, hostport, nil
}

// wire is raft's stream layer: it dials members by ID over the mesh and accepts only members.
type wire struct {
	dial dialFunc
	ln   net.Listener
	self func() raft.ServerAddress

	mu    sync.Mutex
	conns map[*wireConn]bool
	shut  bool
}

// wireConn is counted, so that closing the wire frees whoever waits for an answer on it.
type wireConn struct {
	net.Conn
	wire *wire
}

type dialFunc func(ctx context.Context, id, hostport, protocol string) (net.Conn, error)

func newWire(m *mesh.Mesh, dial dialFunc, self func() raft.ServerAddress) *wire {
	return &wire{dial: dial, ln: m.Accept(protocolRaft), self: self, conns: map[*wireConn]bool{}}
}

// Dial implements raft.StreamLayer.
func (w *wire) Dial(a raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, hostport, err := splitAddress(a)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	conn, err := w.dial(ctx, id, hostport, protocolRaft)
	if err != nil {
		return nil, err
	}
	return w.keep(conn)
}

// Accept implements net.Listener.
func (w *wire) Accept() (net.Conn, error) {
	conn, err := w.ln.Accept()
	if err != nil {
		return nil, err
	}
	return w.keep(conn)
}

func (w *wire) keep(conn net.Conn) (net.Conn, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.shut {
		return nil, errors.Join(net.ErrClosed, conn.Close())
	}
	c := &wireConn{Conn: conn, wire: w}
	w.conns[c] = true
	return c, nil
}

// Close implements net.Listener; it also ends every connection.
func (w *wire) Close() error {
	w.mu.Lock()
	conns := w.conns
	w.conns, w.shut = map[*wireConn]bool{}, true
	w.mu.Unlock()
	err := w.ln.Close()
	for c := range conns {
		err = errors.Join(err, c.Conn.Close())
	}
	return err
}

// Close implements net.Conn.
func (c *wireConn) Close() error {
	c.wire.mu.Lock()
	delete(c.wire.conns, c)
	c.wire.mu.Unlock()
	return c.Conn.Close()
}

// Addr implements net.Listener: the address raft knows this server by.
func (w *wire) Addr() net.Addr { return wireAddr(w.self()) }

type wireAddr raft.ServerAddress

func (wireAddr) Network() string  { return "mesh" }
func (a wireAddr) String() string { return string(a) }
