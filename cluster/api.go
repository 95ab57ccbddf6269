package cluster

import (
	"context"
	"net"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/replicasync"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// State returns this node's replica of the state.
func (m *Member) State() *fsm.State { return m.replica.State }

// ID returns this node's ID.
func (m *Member) ID() string { return m.id }

// ClusterID returns the cluster's ID.
func (m *Member) ClusterID() string { return m.file.Get().ID }

// Name returns the cluster's name.
func (m *Member) Name() string { return m.file.Get().Name }

// PeerListener returns the listener for connections that members open with DialPeer(…, "peer"). The
// node serves its internal HTTP API on it. It is closed with the member.
func (m *Member) PeerListener() net.Listener { return m.listeners[protocolPeer] }

// Lead calls fn once for every term that this node wins, after its replica has applied all entries
// committed before that term. When the term ends, fn's context is canceled with cause ErrTermEnded,
// and Lead waits for fn to return before it continues. Lead blocks until ctx is done and then
// returns nil, or returns the error that fn returned during its term. Multiple calls may run
// concurrently.
func (m *Member) Lead(ctx context.Context, fn func(ctx context.Context, term uint64) error) error {
	return m.leader.Lead(ctx, fn)
}

// Leader returns the ID of the leader, as far as this node knows.
func (m *Member) Leader() (id string, known bool) { return m.leader.Leader() }

// IsLeader reports whether this node believes that it leads. Only a commit proves it; see Barrier.
func (m *Member) IsLeader() bool { return m.leader.IsLeader() }

// LeaderChanged returns a channel that is closed when the leader may have changed. Get the channel
// before calling Leader.
func (m *Member) LeaderChanged() <-chan struct{} { return m.leader.Changed() }

// WaitIndex blocks until this node's replica has applied the entry at index, or ctx is done.
func (m *Member) WaitIndex(ctx context.Context, index uint64) error {
	return m.replica.WaitIndex(ctx, index)
}

// Address returns the host:port at which others reach a port that is bound on this machine. It
// changes with the machine's address.
func (m *Member) Address(bound net.Addr) string { return m.location.Address(bound) }

// DialPeer connects to a member by its ID, and verifies the member's key.
func (m *Member) DialPeer(ctx context.Context, nodeID, protocol string) (net.Conn, error) {
	return m.location.DialPeer(ctx, nodeID, protocol)
}

// Meet contacts a member at an address that the user supplies. It reunites a cluster in which every
// machine has changed its address.
func (m *Member) Meet(ctx context.Context, addr string) error { return m.contacts.Meet(ctx, addr) }

// ReplicaCheck is the result of comparing a node's replica with those of the voters.
type ReplicaCheck = replicasync.Result

// States of a ReplicaCheck.
const (
	ReplicaUnchecked = replicasync.Unchecked
	ReplicaOK        = replicasync.OK
	ReplicaDiffers   = replicasync.Differs
	ReplicaRepaired  = replicasync.Repaired
	ReplicaDisputed  = replicasync.Disputed
	ReplicaOverdue   = replicasync.Overdue
)

// Disk returns the free-space state of this node's data directory.
func (m *Member) Disk() raftlog.DiskState { return m.space.State() }

// LendReserve releases a portion of the disk reserve for a write that will free space. It returns
// false if the rest is needed for the log.
func (m *Member) LendReserve() bool { return m.space.Lend() }

// DiskChanged returns a channel that is closed when Disk may have changed. Call it before Disk.
func (m *Member) DiskChanged() <-chan struct{} { return m.space.Changed() }

// SyncTime returns the 99th percentile of the time that this node's disk takes to make entries
// durable. It is 0 before the first write.
func (m *Member) SyncTime() time.Duration {
	p99, _ := m.raft.Log.Watch.SyncTime()
	return p99
}

// ReplicaCheck returns the result for this node.
func (m *Member) ReplicaCheck() ReplicaCheck { return m.sync.Result() }

// Problems returns the cluster's problems that need a user's attention.
func (m *Member) Problems() []message.Message {
	now := time.Now()
	return append(m.epochs.Problems(now), m.gossip.Duplicates.Present(now)...)
}
