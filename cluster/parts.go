package cluster

import (
	"crypto/rand"
	"log/slog"
	"net"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/raftlog"
)

// core is what nearly all parts of a Member need: who this node is, and what it has. It does nothing by itself.
type core struct {
	id      string
	log     *slog.Logger
	tuning  Tuning
	mesh    *mesh.Mesh
	peers   *membership.PeerList
	file    *membership.FileStore // cluster.json
	gossip  *membership.Gossip
	raft    *consensus // filled when the log is opened
	replica *replica
}

// parts are what a Member consists of. Each has its own state; what it needs of the others is written down in connect. Those that
// are embedded have methods for users of this package.
type parts struct {
	*leadership
	*proposals
	*freshness
	*clusterClock
	*registration
	*admission
	*location
	*reachability
	*duplicates
	*diagnosis
	*diskGuard
	*outbox
	*stateVersions

	life       *life
	departures *departures
	epochs     *epochs
	contacts   *contacts
	stall      *stall
	detector   *failureDetector
	notifier   *commitNotifier
	sync       *replicaSync
}

func newMember(o Options, c core, space *raftlog.Space) *Member {
	m := &Member{core: c, o: o, listeners: map[string]net.Listener{}, parts: parts{
		leadership: newLeadership(), proposals: &proposals{at: o.At, slots: make(chan struct{}, maxInFlight)}, freshness: newFreshness(),
		clusterClock: &clusterClock{clocks: membership.NewClocks(o.Clock)}, registration: &registration{selfNode: o.Self, foundedAs: o.foundedAs},
		admission: &admission{selfNode: o.Self}, location: &location{advertise: o.Advertise, selfNode: o.Self},
		reachability: &reachability{doubts: newDoubts(), shut: &shut{}, readUnavailable: o.UnavailableOf},
		duplicates:   &duplicates{instance: rand.Text(), trustDuplicates: o.trustDuplicates}, diagnosis: &diagnosis{selfNode: o.Self},
		diskGuard: &diskGuard{dir: o.Dir, space: space, health: o.Health, readDisk: o.DiskOf}, stateVersions: &stateVersions{},
		life: &life{stopping: make(chan struct{})}, departures: newDepartures(), epochs: newEpochs(o.Dir), contacts: &contacts{},
		stall: newStall(), detector: &failureDetector{}, notifier: &commitNotifier{}, sync: &replicaSync{},
	}}
	if o.Found != nil {
		m.accounts = o.Found.Accounts
	}
	m.outbox = newOutbox(m.clocks.Wall())
	m.gossip.Self, m.gossip.Clocks, m.gossip.Outlive = m.id, m.clocks, m.outlive
	m.connect()
	return m
}

// connect gives each part what it needs of the others.
func (m *Member) connect() {
	for _, c := range []*core{
		&m.leadership.core, &m.proposals.core, &m.freshness.core, &m.clusterClock.core, &m.registration.core, &m.admission.core,
		&m.location.core, &m.reachability.core, &m.duplicates.core, &m.diagnosis.core, &m.diskGuard.core, &m.outbox.core,
		&m.stateVersions.core, &m.departures.core, &m.epochs.core, &m.contacts.core, &m.stall.core, &m.detector.core,
		&m.notifier.core, &m.sync.core,
	} {
		*c = m.core
	}
	lead, changes, where, about := m.leadership, m.proposals, m.location, m.diagnosis
	lead.barriers, lead.forward = &barriers{commit: changes.commitBarrier}, newForwarder(where.DialPeer)
	changes.leader, changes.barriers, changes.forward, changes.clock = lead, lead.barriers, lead.forward, m.clusterClock
	changes.departures, changes.diagnosis, changes.epochs, changes.stall, changes.life = m.departures, about, m.epochs, m.stall, m.life
	changes.groups = newGroupCommit(changes.commitEntry)
	m.departures.leader, m.departures.forward, m.departures.proposals, m.departures.life = lead, lead.forward, changes, m.life
	m.freshness.leader, m.freshness.proposals, m.freshness.clock, m.freshness.diagnosis = lead, changes, m.clusterClock, about
	m.clusterClock.proposals = changes
	m.registration.proposals, m.registration.location, m.registration.life = changes, where, m.life
	where.contacts, where.fresh, where.registration = m.contacts, m.freshness, m.registration
	m.contacts.leader, m.contacts.fresh, m.contacts.location = lead, m.freshness, where

	a := m.admission
	a.leader, a.proposals, a.clock, a.contacts, a.duplicates = lead, changes, m.clusterClock, m.contacts, m.duplicates
	a.epochs, a.location, a.reach, a.registration = m.epochs, where, m.reachability, m.registration
	r := m.reachability
	r.leader, r.contacts, r.diagnosis, r.location, r.registration = lead, m.contacts, about, where, m.registration
	e := m.epochs
	e.admission, e.contacts, e.diagnosis, e.fresh, e.guard, e.location, e.life = a, m.contacts, about, m.freshness, m.diskGuard, where, m.life
	m.duplicates.epochs, m.duplicates.location = e, where
	about.leader, about.guard, about.location, about.reach, about.stall, about.shut = lead, m.diskGuard, where, r, m.stall, r.shut
	g := m.diskGuard
	g.leader, g.location, g.out, g.stall, g.life = lead, where, m.outbox, m.stall, m.life

	m.outbox.leader = lead
	m.stateVersions.proposals, m.stateVersions.diagnosis = changes, about
	m.stall.leader, m.stall.diagnosis = lead, about
	m.detector.leader, m.detector.location = lead, where
	m.notifier.leader = lead
	m.sync.leader, m.sync.proposals, m.sync.guard, m.sync.location = lead, changes, g, where
}
