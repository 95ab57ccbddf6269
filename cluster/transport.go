package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/raftlog"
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

// keptConnections is how many connections to one follower are kept: for entries, heartbeats and commit notifications.
const keptConnections = 3

// deadSoon is how soon a message fails on a connection that has died since it was used last.
const deadSoon = 100 * time.Millisecond

// onLiveConnection sends a message again when a kept connection turns out to be dead, as after a restart of the other node. Raft itself would
// wait for a timer. To send one twice does no harm.
func onLiveConnection(send func() error) error {
	for tries := 0; ; tries++ {
		began := time.Now()
		if err := send(); err == nil || refused(err) || tries == keptConnections || time.Since(began) > deadSoon {
			return err
		}
	}
}

// transport is raft's network transport with a second source of messages: what this node tells itself.
type transport struct {
	*raft.NetworkTransport
	out     chan raft.RPC
	own     chan raft.RPC
	notices *commitNotices
	beat    *heartbeatBatch
	// followers is told how every message to another server ends.
	followers *followers
	standbys  *standbyPacer
	light     *lightConns
	spares    *spareVoters
	votes     *voteCount
	// log is set before raft starts, and server once it runs.
	log    *leaderLog
	server atomic.Pointer[raft.Raft]
}

// book resolves server IDs; raft asks it before every dial, so an address that changed since it was written to the log
// does no harm.
type book func(id string) (hostport string, ok bool)

// ServerAddr implements raft.ServerAddressProvider.
func (b book) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	hostport, ok := b(string(id))
	if !ok {
		return "", fmt.Errorf("no address of node %s is known", id)
	}
	return address(string(id), hostport), nil
}

func newTransport(w *wire, addresses book, times Tuning, log *slog.Logger) *transport {
	t := &transport{
		NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			ServerAddressProvider: addresses,
			Logger:                raftlog.NewRaftLogger(log),
			Stream:                w,
			MaxPool:               keptConnections,
			// 1 skips the pipeline, which can stop replicating to a follower for good while heartbeats go on.
			MaxRPCsInFlight: 1,
			Timeout:         times.RPC,
		}),
		out:     make(chan raft.RPC),
		own:     make(chan raft.RPC),
		notices: newCommitNotices(),
		beat:    &heartbeatBatch{every: times.Heartbeat / 3},

		followers: newFollowers(times),
		standbys:  newStandbyPacer(times),
		spares:    newSpareVoters(),
		votes:     newVoteCount(),
	}
	t.light = newLightConns(w, addresses, times.RPC, t.CloseStreams)
	// A snapshot's answer comes only after the follower restored it: allow Timeout for each 64 KiB.
	t.TimeoutScale = 64 << 10
	return t
}

func (t *transport) leads() bool {
	server := t.server.Load()
	return server != nil && server.State() == raft.Leader
}

// leadsOthers says whether this server leads, and needs another voter for a commit.
func (t *transport) leadsOthers() bool {
	return t.leads() && len(voters(t.server.Load().GetConfiguration().Configuration().Servers)) > 1
}

// isCommitted says whether the entries up to last are committed.
func (t *transport) isCommitted(last uint64) bool {
	server := t.server.Load()
	return server != nil && last <= server.CommitIndex()
}

// Close implements raft.WithClose.
func (t *transport) Close() error {
	t.standbys.stop()
	return t.NetworkTransport.Close()
}

// Consumer implements raft.Transport.
func (t *transport) Consumer() <-chan raft.RPC { return t.out }

// receive hands raft the messages from the network and from this node until ctx ends.
func (c *consensus) receive(ctx context.Context) error {
	t := c.trans
	for {
		var rpc raft.RPC
		select {
		case rpc = <-t.NetworkTransport.Consumer():
			if err := c.checkTransfer(rpc.Command); err != nil {
				rpc.Respond(nil, err)
				continue
			}
		case rpc = <-t.own:
		case <-ctx.Done():
			return nil
		}
		select {
		case t.out <- rpc:
		case <-ctx.Done():
			return nil
		}
	}
}

// checkTransfer keeps non-voters out of leadership transfers. Raft lets both messages of a transfer end a healthy leader's term, whoever sends them.
func (c *consensus) checkTransfer(command any) error {
	mayTransfer := func(sender []byte) bool {
		_, leader := c.LeaderWithID() // a follower that is behind may not know yet that its leader votes
		return leader != "" && string(leader) == string(sender) || slices.Contains(voters(c.servers()), string(sender))
	}
	switch m := command.(type) {
	case *raft.RequestVoteRequest:
		// Not refused: while there is no leader, raft must learn the term of a former voter, or it may never elect one.
		m.LeadershipTransfer = m.LeadershipTransfer && mayTransfer(m.ID)
	case *raft.TimeoutNowRequest:
		if !mayTransfer(m.ID) {
			return fmt.Errorf("node %q does not vote, so it cannot transfer leadership", m.ID)
		}
	}
	return nil
}

// header says who sends a message of raft's that this package makes.
func (t *transport) header(id string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(t.LocalAddr())}
}

// askToStand has another server stand for election at once, by the message that raft's own leadership transfer ends with.
func (t *transport) askToStand(from string, to raft.Server) error {
	return bounded("name a successor", passOnTry, func() error {
		return onLiveConnection(func() error {
			return t.TimeoutNow(to.ID, to.Address, &raft.TimeoutNowRequest{RPCHeader: t.header(from)}, &raft.TimeoutNowResponse{})
		})
	})
}

// stand makes this server stand for election at once, by the message that a leader sends to its chosen successor. It
// touches only liveness: terms and votes decide as always.
func (t *transport) stand(ctx context.Context, id string) error {
	answer := make(chan raft.RPCResponse, 1)
	request := &raft.TimeoutNowRequest{RPCHeader: t.header(id)}
	select {
	case t.own <- raft.RPC{Command: request, RespChan: answer}:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case a := <-answer:
		return a.Error
	case <-ctx.Done():
		return ctx.Err()
	}
}
