package cluster

import (
	"crypto/rand"
	"log/slog"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/internal/discovery"
	"github.com/deveronica/cvlab/cluster/internal/diskguard"
	"github.com/deveronica/cvlab/cluster/internal/replicasync"
	"github.com/deveronica/cvlab/cluster/internal/voters"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/cluster/recovery"
)

// parts are the components that a Member runs or exposes. The exported methods of the embedded ones
// are part of Member's API.
type parts struct {
	*clusterClock
	*outbox
	*reachability
	*diagnosis
	*reads
	*proposals
	*freshnessTracker
	*registration
	*admission
	*stateVersions

	life          *life
	replica       *consensus.Replica
	raft          *consensus.Node
	location      *discovery.Locator
	leader        *consensus.Leadership
	detector      *consensus.FailureDetector
	contacts      *discovery.Contacts
	guard         *diskguard.Guard
	epochs        *recovery.Epochs
	stallDetector *stallDetector
	addresses     *discovery.AddressWatcher
	duplicates    *duplicates
	sync          *replicasync.Syncer
	floor         *floor
	// newBalancer returns the balancer for a new term.
	newBalancer func() *balancer
}

// newParts constructs the components in dependency order: each one receives only components that
// were constructed before it. It starts nothing, and does not open the log.
func newParts(o Options, log *slog.Logger, file *membership.FileStore, gossip *membership.Gossip, space *raftlog.Space) parts {
	id := o.Identity.ID()
	t := o.Tuning

	// Signals that higher components set and lower ones read.
	life := &life{stopping: make(chan struct{})}
	fresh := newFreshness()
	stall := newStall()
	epochChecked := make(chan struct{})

	// Consensus, and the addresses that it needs.
	replica := consensus.NewReplica()
	state := replica.State
	node := consensus.New(id, replica, consensus.Timing{
		Heartbeat: t.Heartbeat, Lease: t.Lease, Commit: t.Commit, RPC: t.RPC, SuccessionStep: t.SuccessionStep,
	}, log)
	location := &discovery.Locator{
		ID: id, Advertise: o.Advertise, SelfNode: o.Self, Mesh: o.Mesh, Gossip: gossip, File: file, State: state,
		IsFresh: fresh.isFresh, FromLog: node.ServerAddress,
	}
	forward := newForwarder(location.DialPeer)
	barriers := &barriers{commit: func() error { return commitBarrier(node, stall, life) }}
	leader := consensus.NewLeadership(node, barriers.wait, forward.keepOnly)
	detector := &consensus.FailureDetector{Node: node, Leader: leader, Dial: location.DialPeer, Lost: gossip.Health.Lost}

	// Components that observe the cluster, and never propose a change.
	clock := &clusterClock{id: id, log: log, tuning: t, gossip: gossip, state: state, clocks: membership.NewClocks(o.Clock)}
	out := &outbox{
		id: id, log: log, tuning: t, gossip: gossip, state: state, raft: node, leader: leader, health: o.Health,
		start: uint64(clock.clocks.Wall().UnixNano()), wake: make(chan struct{}, 1),
	}
	gossip.Self = id
	gossip.Clocks = clock.clocks
	gossip.Outlive = out.outlive
	contacts := &discovery.Contacts{
		ID: id, Log: log, Heartbeat: t.Heartbeat, RPC: t.RPC, Rejoin: t.Rejoin, Mesh: o.Mesh, Gossip: gossip, Peers: o.Peers,
		File: file, State: state, IsFresh: fresh.isFresh, Leader: leader, Locator: location,
	}
	guard := &diskguard.Guard{
		ID: id, Dir: o.Dir, Log: log, SlowDisk: t.SlowDisk, DeadDisk: t.DeadDisk, Balance: t.Balance, Space: space, Mesh: o.Mesh,
		Gossip: gossip, File: file, Raft: node, Leader: leader, Resolve: location.MeshAddress, ReadDisk: o.DiskOf,
		Stop: life.stop, Interrupt: stall.interrupt, SendHealth: out.lastWord,
		Advise: func(err error) error { return advised(err, file.Get(), id) },
	}
	epochs := &recovery.Epochs{
		ID: id, Dir: o.Dir, Log: log, Peers: o.Peers, File: file, State: state, IsFresh: fresh.isFresh,
		Locator: location, Contacts: contacts, Stop: life.stop, Checked: epochChecked,
	}
	duplicates := &duplicates{
		id: id, log: log, tuning: t, mesh: o.Mesh, peers: o.Peers, gossip: gossip, state: state, location: location,
		instance: rand.Text(), trustDuplicates: o.trustDuplicates,
	}
	reach := &reachability{
		id: id, log: log, tuning: t, mesh: o.Mesh, peers: o.Peers, gossip: gossip, state: state, raft: node, leader: leader,
		location: location, contacts: contacts, doubts: newDoubts(), shut: &shut{}, readUnavailable: o.UnavailableOf,
	}
	diagnosis := &diagnosis{
		id: id, gossip: gossip, state: state, raft: node, stall: stall, leader: leader, location: location, reach: reach, diskOf: guard.DiskOf,
		adviceOf: o.DiskAdviceOf,
	}

	// The read and write paths.
	reads := &reads{id: id, life: life, replica: replica, stall: stall, barriers: barriers, forward: forward, leader: leader, diagnosis: diagnosis}
	departures := &departures{
		id: id, life: life, state: state, raft: node, forward: forward, leader: leader, reads: reads,
		until: map[string]time.Time{}, wake: make(chan struct{}, 1),
	}
	proposals := &proposals{
		id: id, log: log, life: life, replica: replica, raft: node, stall: stall, forward: forward, leader: leader, clock: clock,
		diagnosis: diagnosis, reads: reads, departures: departures, epochChecked: epochChecked, slots: make(chan struct{}, maxInFlight),
	}
	proposals.groups = newGroupCommit(proposals.commitEntry)

	// Components that use those paths.
	registration := &registration{
		id: id, log: log, tuning: t, life: life, file: file, state: state, location: location, reads: reads, proposals: proposals,
		finishing: o.Finishing, foundedAs: o.foundedAs,
	}
	if o.Found != nil {
		registration.founding = *o.Found
	}
	versions := &stateVersions{id: id, log: log, tuning: t, state: state, diagnosis: diagnosis, proposals: proposals}
	return parts{
		life: life, replica: replica, raft: node, location: location, leader: leader, detector: detector,
		clusterClock: clock, outbox: out, contacts: contacts, guard: guard, epochs: epochs, duplicates: duplicates,
		reachability: reach, diagnosis: diagnosis, reads: reads, proposals: proposals, registration: registration,

		stallDetector:    &stallDetector{log: log, raft: node, stall: stall, leader: leader, diagnosis: diagnosis},
		freshnessTracker: &freshnessTracker{fresh: fresh, replica: replica, raft: node, leader: leader, clock: clock, reads: reads},
		stateVersions:    versions,
		floor:            newFloor(o, versions, gossip),
		addresses: &discovery.AddressWatcher{
			Log: log, RPC: t.RPC, Mesh: o.Mesh, Gossip: gossip, File: file, Locator: location, Contacts: contacts, Announce: registration.Announce,
		},
		admission: &admission{
			id: id, log: log, tuning: t, mesh: o.Mesh, peers: o.Peers, file: file, state: state, raft: node, leader: leader, location: location,
			contacts: contacts, epochs: epochs, clock: clock, reach: reach, reads: reads, proposals: proposals, duplicates: duplicates,
		},
		sync: &replicasync.Syncer{
			ID: id, Dir: o.Dir, Log: log, CompareEvery: t.CompareEvery, Raft: node, Replica: replica, Leader: leader,
			Propose: proposals.Propose, Now: clock.Now, Dial: location.DialPeer, NameOf: location.NameOf,
		},
		newBalancer: func() *balancer {
			return &balancer{
				id: id, log: log, tuning: t, mesh: o.Mesh, gossip: gossip, state: state, raft: node, location: location, reach: reach,
				departures: departures, proposals: proposals, rule: voters.Rule{Steady: t.VoterSteady, Away: t.VoterAway},
				away: map[string]time.Time{}, steady: map[string]time.Time{}, replaced: map[string]bool{},
			}
		},
	}
}
