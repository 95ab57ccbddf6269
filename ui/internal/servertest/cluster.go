// Package servertest fakes the backend of the API server, for its own tests and those of the web
// UI.
package servertest

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Cluster is a real state machine with a counter as its log. It implements the server's Cluster and
// Joins. While a server is running, hold the lock to use its fields.
type Cluster struct {
	sync.Mutex

	Name    string
	Leader  string // a node's ID, or "" during an election
	Term    uint64
	Trouble string          // why nothing can be committed
	Offline map[string]bool // by node ID

	EntryTime time.Time     // if set, the time of all new entries
	Ahead     time.Duration // the offset of the cluster's clock
	LeaveErr  error

	// Before and After are called around the nth proposal. An error from Before means that nothing
	// was applied.
	Before, After func(n int) error
	// OnBarrier is called once, to commit entries that the replica receives only at a barrier.
	OnBarrier atomic.Pointer[func()]

	Proposals, Barriers int

	joinTokens       atomic.Int32
	state            *fsm.State
	freshness        cluster.Freshness
	freshnessChanged chan struct{}
}

// NewCluster returns a healthy cluster that commits to state.
func NewCluster(name, leader string, state *fsm.State) *Cluster {
	return &Cluster{
		Name: name, Leader: leader, Term: 7, Offline: map[string]bool{},
		state: state, freshness: cluster.Fresh, freshnessChanged: make(chan struct{}),
	}
}

// Apply commits a command in a user's name, and fails the test if it is refused.
func (c *Cluster) Apply(t testing.TB, by string, command fsm.Command) fsm.Result {
	t.Helper()
	r, err := c.Commit(fsm.Entry{By: by, Command: command})
	if err != nil || r.Refused() {
		t.Fatalf("%s: %v %s", command.Kind(), err, r.Message)
	}
	return r
}

// Commit applies an entry, even without a leader.
func (c *Cluster) Commit(e fsm.Entry) (fsm.Result, error) {
	c.Lock()
	defer c.Unlock()
	switch {
	case !c.EntryTime.IsZero():
		e.At = c.EntryTime
	case e.At.IsZero():
		e.At = time.Now()
	}
	e.At = e.At.UTC()
	data, err := fsm.Encode(e)
	if err != nil {
		return fsm.Result{}, err
	}
	return c.state.Apply(c.state.View().Index()+1, data)
}

// State returns the replicated state.
func (c *Cluster) State() *fsm.State { return c.state }

// Propose commits an entry if the cluster has a leader and no trouble.
func (c *Cluster) Propose(_ context.Context, e fsm.Entry) (fsm.Result, error) {
	c.Lock()
	c.Proposals++
	n := c.Proposals
	before := c.Before
	after := c.After
	writable := c.Leader != "" && c.Trouble == ""
	c.Unlock()
	if !writable {
		return fsm.Result{}, cluster.ErrNoLeader
	}
	if before != nil {
		if err := before(n); err != nil {
			return fsm.Result{}, err
		}
	}
	r, err := c.Commit(e)
	if err == nil && after != nil {
		err = after(n)
	}
	return r, err
}

// Barrier calls OnBarrier, and fails without a leader.
func (c *Cluster) Barrier(context.Context) error {
	if f := c.OnBarrier.Swap(nil); f != nil {
		(*f)()
	}
	c.Lock()
	defer c.Unlock()
	c.Barriers++
	if c.Leader == "" {
		return cluster.ErrNoLeader
	}
	return nil
}

// SetLeader changes the leader. An empty ID starts an election.
func (c *Cluster) SetLeader(id string) {
	c.Lock()
	defer c.Unlock()
	c.Leader = id
}

// Freshness returns the replica's freshness, and a channel that is closed when it changes.
func (c *Cluster) Freshness() (cluster.Freshness, <-chan struct{}) {
	c.Lock()
	defer c.Unlock()
	return c.freshness, c.freshnessChanged
}

// SetFreshness changes what Freshness returns.
func (c *Cluster) SetFreshness(f cluster.Freshness) {
	c.Lock()
	defer c.Unlock()
	c.freshness = f
	close(c.freshnessChanged)
	c.freshnessChanged = make(chan struct{})
}

// Status describes the members of the state, all of which are voters.
func (c *Cluster) Status(context.Context) api.ClusterStatus {
	v := c.state.View()
	c.Lock()
	defer c.Unlock()
	s := api.ClusterStatus{ID: "c1", Name: c.Name, Term: c.Term, Index: v.Index(), Trouble: c.Trouble}
	s.Note = s.Codes.Say("note", message.New("cluster.one_failure_tolerated"))
	if c.Leader != "" {
		s.Leader = &api.NodeRef{ID: c.Leader}
	}
	for n := range v.Nodes() {
		x := api.ClusterNode{ID: n.ID, Name: n.Name, Role: "voter", State: "alive", HTTP: n.HTTP, Version: n.Version, GPUs: len(n.GPUs), Draining: n.Draining, JoinedAt: n.JoinedAt}
		if c.Offline[n.ID] {
			x.State = "dead"
		}
		if n.ID == c.Leader {
			x.Role = "leader"
			s.Leader.Name = n.Name
		}
		if s.Answered.ID == "" {
			s.Answered = api.NodeRef{ID: n.ID, Name: n.Name}
		}
		s.Nodes = append(s.Nodes, x)
	}
	s.Voters = len(s.Nodes)
	s.Tolerates = (s.Voters - 1) / 2
	return s
}

// WaitsFor names two machines.
func (*Cluster) WaitsFor() message.Message {
	return message.New("start.either", "node", "gpu2", "other", "gpu3")
}

// Reach reports a machine that drops UDP packets.
func (*Cluster) Reach(context.Context) []api.ReachTo {
	return []api.ReachTo{{Name: "gpu2", UDP: "no packet came back"}}
}

// Now returns the cluster's time.
func (c *Cluster) Now() time.Time { return time.Now().Add(c.Ahead) }

// Ends returns when something that is created now expires.
func (*Cluster) Ends(life time.Duration) time.Time { return time.Now().Add(life).UTC() }

// Age returns a fixed age of the replica.
func (*Cluster) Age() time.Duration { return 40 * time.Millisecond }

// RaiseVersion reports the newest state version.
func (*Cluster) RaiseVersion(context.Context, string, string) (int, error) { return fsm.Newest, nil }

// CreateJoinToken grants tokens with the IDs "join1", "join2" and so on.
func (c *Cluster) CreateJoinToken(_ context.Context, by string, uses int, ttl time.Duration) (string, *fsm.Access, error) {
	id := "join" + strconv.Itoa(int(c.joinTokens.Add(1)))
	a := fsm.Access{ID: id, Kind: fsm.AccessJoin, Secret: []byte("fedcba9876543210" + id), Uses: uses, ExpiresAt: time.Now().Add(ttl)}
	_, err := c.Commit(fsm.Entry{By: by, Command: &fsm.Grant{Access: a}})
	return "cvj1_" + id + "_secret_check", &a, err
}

// Leave returns LeaveErr.
func (c *Cluster) Leave(context.Context, string) error { return c.LeaveErr }

// JoinOther succeeds.
func (*Cluster) JoinOther(context.Context, string, string) error { return nil }
