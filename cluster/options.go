package cluster

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/lib/passes"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// Options say where a member lives and how it comes by its cluster. Dir, Identity, Mesh, PeerList, Self and Logger are
// required.
type Options struct {
	// Dir is the data directory; the member owns cluster.json and raft/ in it.
	Dir      string
	Identity *mesh.Identity
	// Mesh listens already and does not run yet. The member registers the protocols raft, forward, pulse, join and peer.
	Mesh *mesh.Mesh
	// PeerList is the membership the mesh was made with; the member fills it.
	Peers *membership.PeerList
	// GossipAddr is the host:port to gossip on, TCP and UDP; port 0 picks one. It is bound in Open.
	GossipAddr string
	// Advertise is the host other machines reach this one under; empty means: find out.
	Advertise string
	// Self describes this node. ID, Mesh and Gossip are filled in by the member; HTTP is the address that is bound, and becomes the one that others
	// reach.
	Self   func() fsm.Node
	Logger *slog.Logger
	// Finishing is sent with this node's description; see fsm.Update.
	Finishing []fsm.Token
	// Disk bounds what the member keeps of the data directory's file system for a time when others have filled it.
	Disk raftlog.DiskLimits
	// DiskMeter and Passes are nil outside tests.
	DiskMeter diskbudget.Meter
	Passes    *passes.Control
	// DiskOf reads a node's word on its disk out of what it gave to SendHealth or PublishHealth; nil means that nobody says any.
	DiskOf func(payload []byte) raftlog.DiskState
	// DiskAdviceOf reads the cause and the remedy of a short disk from the same payload. It may be nil.
	DiskAdviceOf func(payload []byte) message.Message
	// MissingOf reads there what a leader gave from Member.Unavailable; nil means that nobody tells.
	UnavailableOf func(payload []byte) []Unavailable
	// Health gives what this node would say of itself now. It is told to all once more when the disk ends the node.
	Health func() []byte
	// Found founds a cluster of one, Join joins one, if the directory holds none yet; otherwise both are ignored.
	Found  *Founding
	Join   *Joining
	Tuning Tuning
	// Clock is this machine's clock; nil for the real one. Tests let one be wrong.
	Clock func() time.Time
	// At is told when a change reaches one of the Steps on this node as leader. Tests let the process die there; nil else.
	At func(step string)

	foundedAs       int                               // state version of a new cluster; 0 for the newest; for tests
	trustDuplicates bool                              // do not look for another process with this key; for tests
	store           func(raftlog.Store) raftlog.Store // puts faults between raft and its store; nil outside tests
}

// Founding is the wish for a new cluster.
type Founding struct {
	Name     string          // shown to people
	Accounts fsm.AccountRule // as whom experiments run; empty: the node's own account
	Account  string          // as in fsm.Node, which Options.Self omits until the state version is known
}

// Joining is the wish to become a member of the cluster that Peer belongs to.
type Joining struct {
	Peer  string // host:port of the peer's mesh
	Token mesh.JoinToken
}

// Tuning holds the timers. Zero means the default beside each; tests shorten them.
type Tuning struct {
	// Heartbeat is how long a follower waits for its leader before it doubts it, and how long a candidate waits for votes.
	// A crashed process is replaced by proof (see failuredetector.go), so this is for machines that vanish without a word: 600 ms. An
	// election then takes about 2.2 of it, since the first candidate is mostly refused by a follower whose own timer has
	// not run out; 1 s cost 2.2 s, and 300 ms would doubt a leader that is only busy.
	Heartbeat time.Duration
	// Lease is how long a leader goes on without hearing from a majority: 500 ms. Heartbeats leave every 200 ms, a third of Heartbeat.
	Lease time.Duration
	// Commit is how often raft speaks to an idle follower, besides its heartbeats: 250 ms, up to doubled. It makes up for commit notifications
	// that were lost (see commitnotifier.go), and is the first pause after a follower could not be reached.
	Commit time.Duration
	// RPC bounds one exchange between replicas: 3 s. An unplugged peer blocks its replication that long per try.
	RPC time.Duration
	// SuccessionStep is the head start each voter gives the one before it when the leader's process is gone: 300 ms. Two that stand
	// at once split the vote, and then the election timer decides; on two busy cores an election takes up to 150 ms.
	// A longer step costs only when the first in line is gone too, which with three voters leaves no majority anyway.
	SuccessionStep time.Duration
	// SlowDisk is how long one operation on the log may take before a leader has another node lead, since all wait for it: 3 s.
	SlowDisk time.Duration
	// DeadDisk is how long it may take before this node is cut off and Run ends: 60 s. A hard disk that writes a checkpoint of 20 GB
	// may let a sync wait for more than 10 s.
	DeadDisk time.Duration
	// Balance is how often the leader looks at the voters: 500 ms.
	Balance time.Duration
	// VoterSteady is how long a node is caught up and alive before it may vote: 2 s.
	VoterSteady time.Duration
	// VoterAway is how long a voter is missed before a stand-by takes its vote: 5 s, after the 4 s that it takes to miss it. A restarted
	// daemon keeps its vote. Voters that are lost one after the other never stop a cluster of which most machines live.
	VoterAway time.Duration
	// RaiseAfter is how long all members must have supported a newer state version and been healthy before the leader raises it:
	// 10 min, in which an upgrade can be taken back.
	RaiseAfter time.Duration
	// CompareEvery is how often all replicas compare their digests: 5 min.
	CompareEvery time.Duration
	// ClockSteady is how long most clocks must have agreed before State that is dated ahead of them are set back: 1 min.
	ClockSteady time.Duration
	// Rejoin is how often lost members are looked for: 10 s.
	Rejoin time.Duration
	// Gossip holds memberlist's timers.
	Gossip membership.GossipTuning
}

func (t Tuning) withDefaults() Tuning {
	t.Heartbeat = cmp.Or(t.Heartbeat, 600*time.Millisecond)
	t.Lease = min(cmp.Or(t.Lease, 500*time.Millisecond), t.Heartbeat)
	t.Commit = cmp.Or(t.Commit, 250*time.Millisecond)
	t.RPC = cmp.Or(t.RPC, 3*time.Second)
	t.SuccessionStep = cmp.Or(t.SuccessionStep, 300*time.Millisecond)
	t.SlowDisk = cmp.Or(t.SlowDisk, 3*time.Second)
	t.DeadDisk = cmp.Or(t.DeadDisk, 60*time.Second)
	t.Balance = cmp.Or(t.Balance, 500*time.Millisecond)
	t.VoterSteady = cmp.Or(t.VoterSteady, 2*time.Second)
	t.VoterAway = cmp.Or(t.VoterAway, 5*time.Second)
	t.RaiseAfter = cmp.Or(t.RaiseAfter, 10*time.Minute)
	t.CompareEvery = cmp.Or(t.CompareEvery, 5*time.Minute)
	t.ClockSteady = cmp.Or(t.ClockSteady, time.Minute)
	t.Rejoin = cmp.Or(t.Rejoin, 10*time.Second)
	t.Gossip.Probe = cmp.Or(t.Gossip.Probe, time.Second)
	t.Gossip.Interval = cmp.Or(t.Gossip.Interval, 200*time.Millisecond)
	t.Gossip.PushPull = cmp.Or(t.Gossip.PushPull, 15*time.Second)
	t.Gossip.ForgetDead = cmp.Or(t.Gossip.ForgetDead, 60*time.Second)
	return t
}

// Steps of a change on the leader that Options.At is told of.
const (
	StepAppended  = consensus.StepAppended  // on the leader's disk, not yet sent
	StepCommitted = consensus.StepCommitted // committed and applied, not yet acknowledged
	StepBackedUp  = "backed-up"             // a state below the floor is saved, and not yet raised
)
