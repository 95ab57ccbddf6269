package consensus

import (
	"context"

	"github.com/hashicorp/raft"
)

// Probe exposes a Node's internals to the tests of package cluster, which inject faults into
// complete members. Production code must not use it.
type Probe struct {
	*raft.Raft
	Transport *transport
	node      *Node
}

// NewProbe returns a Probe for an open Node.
func NewProbe(c *Node) Probe { return Probe{c.raft, c.trans, c} }

// Header returns the header of the messages that this server sends.
func (p Probe) Header() raft.RPCHeader { return p.Transport.header(p.node.id) }

// Stand makes this server stand for election immediately.
func (p Probe) Stand(ctx context.Context) error { return p.Transport.stand(ctx, p.node.id) }

// GateOpen reports whether heartbeats may take the fast path.
func (p Probe) GateOpen() bool {
	open, _ := p.Transport.gate.try(func() bool { return true })
	return open
}

// Crash stops raft without handing over leadership.
func (p Probe) Crash() {
	// raft drops in-flight entries, whose waiters would block forever.
	p.node.waits.settle(settleLimit)
	_ = p.Shutdown() // keep the crashed leader from running on in isolation
}

// BreakConnections closes raft's connections without notifying the transport.
func (p Probe) BreakConnections() {
	p.node.wire.mu.Lock()
	defer p.node.wire.mu.Unlock()
	for c := range p.node.wire.conns {
		_ = c.Conn.Close() // the leader dials again
	}
}

// Tamper calls f while the replica applies nothing. f may change the state, and the index up to
// which the replica skips entries.
func (p Probe) Tamper(f func(skipUpTo *uint64)) {
	p.node.replica.applying.Lock()
	defer p.node.replica.applying.Unlock()
	f(&p.node.replica.ahead)
}

// ClearMarks drops the replica's marks.
func (p Probe) ClearMarks() { p.node.replica.Marks.clear() }

// HasSuccessor reports whether l has a successor from SetSuccessor.
func (Probe) HasSuccessor(l *Leadership) bool { return l.successor.Load() != nil }
