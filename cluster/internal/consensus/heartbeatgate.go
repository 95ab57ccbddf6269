package consensus

import (
	"io"
	"sync"

	"github.com/hashicorp/raft"
)

// heartbeatGate decides when raft's heartbeat fast path is safe.
//
// The fast path runs on a network goroutine and changes the term and state concurrently with the
// main loop. A deposed leader can then append an entry in its successor's term, which is never
// detected (hashicorp/raft#695). Checking the term first is not enough, since the main loop may
// start an election right after the check. Without any fast path, followers with slow disks would
// miss heartbeats and the leader would step down.
//
// The gate is therefore open only while the main loop waits for I/O inside our code, where it
// cannot change the term or state. The loop does not resume until the heartbeats in progress are
// done.
type heartbeatGate struct {
	mu     sync.Mutex
	open   bool
	opened chan struct{} // closed when the gate next opens
}

func newHeartbeatGate() *heartbeatGate { return &heartbeatGate{opened: make(chan struct{})} }

// openUntil opens the gate and returns the function that closes it. Only the main loop may call it.
func (g *heartbeatGate) openUntil() (shut func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	close(g.opened)
	g.open = true
	g.opened = make(chan struct{})
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.open = false
	}
}

// try calls handle if the gate is open, and holds it open during the call. If the heartbeat was not
// handled, retry is closed when it is worth trying again.
func (g *heartbeatGate) try(handle func() bool) (handled bool, retry <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.open && handle(), g.opened
}

// SetHeartbeatHandler implements raft.Transport. A heartbeat goes to the main loop like any other
// request, unless the gate opens first and the heartbeat changes neither the term nor the state.
func (t *transport) SetHeartbeatHandler(fastPath func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		req, isAppend := rpc.Command.(*raft.AppendEntriesRequest)
		handle := func() bool {
			s := t.server.Load()
			if !isAppend || s == nil || s.State() != raft.Follower || req.Term > s.CurrentTerm() {
				return false
			}
			fastPath(rpc)
			return true
		}
		for {
			handled, retry := t.gate.try(handle)
			if handled {
				return
			}
			select {
			case t.out <- rpc:
				return
			case <-t.closed:
				return
			case <-retry:
			}
		}
	})
}

// gatedLog opens the gate while the main loop writes entries.
type gatedLog struct {
	raft.LogStore
	gate *heartbeatGate
}

// StoreLogs implements raft.LogStore.
func (l gatedLog) StoreLogs(entries []*raft.Log) error {
	defer l.gate.openUntil()()
	return l.LogStore.StoreLogs(entries)
}

// gatedReader opens the gate while the main loop waits for the leader's snapshot to arrive.
type gatedReader struct {
	io.Reader
	gate *heartbeatGate
}

// Read implements io.Reader.
func (r gatedReader) Read(p []byte) (int, error) {
	defer r.gate.openUntil()()
	return r.Reader.Read(p)
}
