package handler

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Cluster is what the server needs of this node's part in the cluster.
type Cluster interface {
	// State is this node's replica of the state.
	State() *fsm.State
	// Propose commits an entry through the leader and waits a few seconds for this replica to apply it;
	// a lagging replica may still lack it afterwards. Errors are those of
	// package cluster: ErrNotApplied, ErrUnknown, ErrNoLeader, ErrBusy. A refusal is a Result, not an error.
	Propose(ctx context.Context, e fsm.Entry) (fsm.Result, error)
	// Barrier returns when this replica has everything the leader had committed at the call.
	Barrier(ctx context.Context) error
	// Freshness says how far State can be believed now, and gives a channel that is closed when that changes.
	Freshness() (cluster.Freshness, <-chan struct{})
	// WaitsFor names the machines without which there is no leader.
	WaitsFor() message.Message
	// Now is the cluster's time, Ends when something ends that is good for a time from now on. A wrong clock of this machine moves neither.
	Now() time.Time
	Ends(life time.Duration) time.Time
	// Age is how long ago this replica last heard from the leader; 0 on the leader itself.
	Age() time.Duration
	// Status is the answer of GET /api/cluster.
	Status(ctx context.Context) api.ClusterStatus
	// RaiseVersion brings the state to the newest version that all members support. A *message.Error says why it cannot.
	RaiseVersion(ctx context.Context, by, key string) (int, error)
	// Reach tries the ports of all other members from this node.
	Reach(ctx context.Context) []api.ReachTo
}

// Base is what all handlers share: this node's part in the cluster, and its log.
type Base struct {
	Cluster Cluster
	Log     *slog.Logger
	// Local is the token of this machine's own programs, good before it was granted by a commit; nil for none.
	Local *fsm.Access
}

// Caller is who a request comes from; the zero value is nobody.
type Caller struct {
	User   string
	Role   fsm.Role
	Access *fsm.Access
	// Experiment is the one whose program asks in the name of User, 0 for people themselves.
	Experiment uint64
	running    Running
	// Refused is why the credentials that came were not taken; nil without credentials.
	Refused *api.Error
}

type callerKey struct{}

// WithCaller gives a request that is known to come from somebody.
func WithCaller(r *http.Request, c Caller) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), callerKey{}, c))
}

// CallerOf says who a request comes from.
func CallerOf(r *http.Request) Caller { return CallerIn(r.Context()) }

// CallerIn returns the caller of the request from whose context ctx is derived.
func CallerIn(ctx context.Context) Caller {
	c, _ := ctx.Value(callerKey{}).(Caller)
	return c
}

// StillSignedIn says whether the caller of a long stream may go on: its token may have been revoked meanwhile.
func (s *Base) StillSignedIn(r *http.Request) bool { return s.CallerNow(r).Access != nil }

// CallerNow returns the caller of a long request with their current role, or the zero Caller if
// their token has ended.
func (s *Base) CallerNow(r *http.Request) Caller {
	c := CallerOf(r)
	if c.Access == nil {
		return Caller{}
	}
	if c.Experiment != 0 {
		return s.ActsFor(c.running)
	}
	v := s.Cluster.State().View()
	a := v.AccessByID(c.Access.ID)
	if a == nil && c.Access == s.Local {
		a = s.Local
	}
	if a == nil || a.Expired(s.Cluster.Now()) || v.Orphaned(a) {
		return Caller{}
	}
	return Caller{User: a.User, Role: a.Role, Access: a}
}

// MayChange says whether the caller may change this person's experiments: an administrator everybody's, others their own.
func MayChange(c Caller, e *fsm.Experiment) error {
	if c.Role.Allows(fsm.Admin) || c.User == e.User {
		return nil
	}
	return api.NewError(http.StatusForbidden, message.New("api.not_owner", "experiment", e.ID, "user", e.User), message.New("api.owner_or_admin"))
}

// MayPassOthers says whether the caller may use the priority urgent, and move experiments past those of other people.
func MayPassOthers(v fsm.View, c Caller) bool {
	return c.Role.Allows(fsm.Admin) || v.LimitsOf(fsm.Subject{User: c.User}).Urgent
}

// ErrSignedOut ends a stream whose caller is not signed in any more.
var ErrSignedOut = message.Err("api.token_expired")

// freshWait is how long a request waits for its node to catch up before it is told to come again. After a start that takes 1 to 6 s.
const freshWait = 2 * time.Second

// WaitUntilFresh waits until the replica can be answered from: it has caught up with its leader, or there is none and it is the last known
// state. Before that it would lack tokens and experiments that everybody else knows.
func (s *Base) WaitUntilFresh(ctx context.Context) *api.Error {
	var limit <-chan time.Time
	for {
		now, changed := s.Cluster.Freshness()
		switch now {
		case cluster.Fresh, cluster.Stale:
			return nil
		case cluster.Empty:
			return NotReady(message.New("start.empty", "machines", s.Cluster.WaitsFor()))
		}
		if limit == nil {
			timer := time.NewTimer(freshWait)
			defer timer.Stop()
			limit = timer.C
		}
		select {
		case <-changed:
		case <-limit:
			return NotReady(message.New("start.catching_up"))
		case <-ctx.Done():
			return NotReady(message.New("start.catching_up"))
		}
	}
}

// catchUpTime is how long a read waits for a change that its caller has made on another node. Entries arrive within 100 ms.
const catchUpTime = 2 * time.Second

// CatchUp waits until this node has so much of the log.
func (s *Base) CatchUp(ctx context.Context, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	for state := s.Cluster.State(); ; {
		changed := state.Changed()
		if state.Index() >= index {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return Unavailable(message.New("api.index_not_applied"))
		}
	}
}

// leaderWait is how long a request waits to hear whether something unknown is only new.
const leaderWait = time.Second

// CatchUpWithLeader waits until the replica has all that is committed by now. If it cannot, it
// returns an error that clients retry: what the replica lacks may exist all the same.
func (s *Base) CatchUpWithLeader(ctx context.Context) *api.Error {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	if err := s.Cluster.Barrier(ctx); err != nil {
		s.Log.DebugContext(ctx, "cannot get the commit index from the leader", "error", err)
		return NotReady(message.New("start.catching_up"))
	}
	return nil
}

// barrierTime is how long a reader may wait for the leader to say how long the log is.
const barrierTime = 2 * time.Second

// InThisLog says whether a place in the log is one that this cluster has reached. After a restore from a backup the log is shorter than what readers
// remember: to wait until it is as long again would be to hear nothing for days.
func (s *Base) InThisLog(ctx context.Context, index uint64) bool {
	state := s.Cluster.State()
	if index <= state.Index() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, barrierTime)
	defer cancel()
	return s.Cluster.Barrier(ctx) == nil && index <= state.Index()
}

// NowOf is never before the state's time, so a reservation that has just begun or ended is shown so by a node whose clock lags.
func (s *Base) NowOf(v fsm.View) time.Time {
	if now := s.Cluster.Now(); now.After(v.Time()) {
		return now
	}
	return v.Time()
}
