package consensus

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/cluster/raftlog"
)

// keptConnections is how many connections to one follower are kept: for entries, heartbeats and
// commit notifications.
const keptConnections = 3

// deadSoon is how soon a message fails on a connection that has died since it was used last.
const deadSoon = 100 * time.Millisecond

// refused reports whether a dial met a machine that answers and a port that nobody listens on.
func refused(err error) bool { return errors.Is(err, syscall.ECONNREFUSED) }

// passOnTry bounds one attempt to name a successor.
const passOnTry = 500 * time.Millisecond

// onLiveConnection sends a message again when a kept connection turns out to be dead, as after a
// restart of the other node. Raft itself would wait for a timer. To send one twice does no harm.
func onLiveConnection(send func() error) error {
	for tries := 0; ; tries++ {
		began := time.Now()
		if err := send(); err == nil || refused(err) || tries == keptConnections || time.Since(began) > deadSoon {
			return err
		}
	}
}

// transport is raft's network transport with a second source of messages: what this node tells
// itself.
type transport struct {
	*raft.NetworkTransport
	out     chan raft.RPC
	own     chan raft.RPC
	notices *commitNotices
	beat    *heartbeatBatch
	// followers is told how every message to another server ends.
	followers *followers
	gate      *heartbeatGate
	// closed is closed by Close.
	closed    chan struct{}
	closeOnce sync.Once
	// server is set once raft runs.
	server atomic.Pointer[raft.Raft]
}

// book resolves server IDs; raft asks it before every dial, so an address that changed since it was
// written to the log does no harm.
type book func(id string) (hostport string, ok bool)

// ServerAddr implements raft.ServerAddressProvider.
func (b book) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	hostport, ok := b(string(id))
	if !ok {
		return "", fmt.Errorf("no known address for node %s", id)
	}
	return address(string(id), hostport), nil
}

func newTransport(w *wire, addresses book, times Timing, log *slog.Logger) *transport {
	t := &transport{
		NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			ServerAddressProvider: addresses,
			Logger:                raftlog.NewRaftLogger(log),
			Stream:                w,
			MaxPool:               keptConnections,
			// 1 skips the pipeline, which can stop replicating to a follower for good while
			// heartbeats go on.
			MaxRPCsInFlight: 1,
			Timeout:         times.RPC,
		}),
		out:     make(chan raft.RPC),
		own:     make(chan raft.RPC),
		notices: newCommitNotices(),
		beat:    &heartbeatBatch{every: times.Heartbeat / 3},

		followers: newFollowers(times),
		gate:      newHeartbeatGate(),
		closed:    make(chan struct{}),
	}
	// A snapshot's answer comes only after the follower restored it: allow Timeout for each 64 KiB.
	t.TimeoutScale = 64 << 10
	return t
}

func (t *transport) leads() bool {
	server := t.server.Load()
	return server != nil && server.State() == raft.Leader
}

// AppendEntries implements raft.Transport. It records the outcome for followers and commit notices.
func (t *transport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) (err error) {
	if isHeartbeat(req) {
		t.beat.wait()
	} else {
		answered := t.notices.sending(id, to, req)
		defer func() { answered(err == nil && resp.Success) }()
	}
	ended := t.followers.sending(id, req, time.Now())
	err = onLiveConnection(func() error { return t.NetworkTransport.AppendEntries(id, to, req, resp) })
	ended(resp, err, time.Now())
	return err
}

// RequestPreVote implements raft.WithPreVote.
func (t *transport) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	return onLiveConnection(func() error { return t.NetworkTransport.RequestPreVote(id, to, req, resp) })
}

// RequestVote implements raft.Transport.
func (t *transport) RequestVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	return onLiveConnection(func() error { return t.NetworkTransport.RequestVote(id, to, req, resp) })
}

// Close implements raft.WithClose.
func (t *transport) Close() error {
	t.closeOnce.Do(func() { close(t.closed) })
	return t.NetworkTransport.Close()
}

// Consumer implements raft.Transport.
func (t *transport) Consumer() <-chan raft.RPC { return t.out }

// Receive hands raft the messages from the network and from this node until ctx ends.
func (c *Node) Receive(ctx context.Context) error {
	t := c.trans
	for {
		var rpc raft.RPC
		select {
		case rpc = <-t.NetworkTransport.Consumer():
			if err := c.checkTransfer(rpc.Command); err != nil {
				rpc.Respond(nil, err)
				continue
			}
			switch req := rpc.Command.(type) {
			case *raft.AppendEntriesRequest:
				skipApplied(req, c.AppliedIndex())
			case *raft.InstallSnapshotRequest:
				rpc.Reader = gatedReader{rpc.Reader, t.gate}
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

// checkTransfer keeps non-voters out of leadership transfers. Raft lets both messages of a transfer
// end a healthy leader's term, whoever sends them.
func (c *Node) checkTransfer(command any) error {
	mayTransfer := func(sender []byte) bool {
		_, leader := c.raft.LeaderWithID() // a follower that is behind may not know yet that its leader votes
		return (leader != "" && string(leader) == string(sender)) || slices.Contains(c.Voters(), string(sender))
	}
	switch m := command.(type) {
	case *raft.RequestVoteRequest:
		// Not refused: while there is no leader, raft must learn the term of a former voter, or it
		// may never elect one.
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

// askToStand has another server stand for election at once, by the message that raft's own
// leadership transfer ends with.
func (t *transport) askToStand(from string, to raft.Server) error {
	return bounded("name a successor", passOnTry, func() error {
		return onLiveConnection(func() error {
			return t.TimeoutNow(to.ID, to.Address, &raft.TimeoutNowRequest{RPCHeader: t.header(from)}, &raft.TimeoutNowResponse{})
		})
	})
}

// stand makes this server stand for election at once, by the message that a leader sends to its
// chosen successor. It touches only liveness: terms and votes decide as always.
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
