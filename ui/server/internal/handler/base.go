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

// Cluster is the server's interface to this node's cluster member.
type Cluster interface {
	// State returns this node's replica of the state.
	State() *fsm.State
	// Propose commits an entry through the leader and waits a few seconds for this replica to apply
	// it; a lagging replica may still lack it afterwards. Errors are those of package cluster:
	// ErrNotApplied, ErrUnknown, ErrNoLeader, ErrBusy. A rejection is a Result, not an error.
	Propose(ctx context.Context, e fsm.Entry) (fsm.Result, error)
	// Barrier blocks until this replica has everything that the leader had committed at the time of
	// the call.
	Barrier(ctx context.Context) error
	// Freshness reports how current State is, and returns a channel that is closed when that
	// changes.
	Freshness() (cluster.Freshness, <-chan struct{})
	// WaitsFor names the machines that are needed to elect a leader.
	WaitsFor() message.Message
	// Now returns the cluster's time, and Ends the expiry time for a lifetime that starts now.
	// Neither is affected by a wrong local clock.
	Now() time.Time
	Ends(life time.Duration) time.Time
	// Age returns the time since this replica's last contact with the leader, or 0 on the leader.
	Age() time.Duration
	// Status returns the response to GET /api/cluster.
	Status(ctx context.Context) api.ClusterStatus
	// RaiseVersion raises the state to the newest version that all members support. A
	// *message.Error explains why it cannot.
	RaiseVersion(ctx context.Context, by, key string) (int, error)
	// Reach probes the ports of all other members from this node.
	Reach(ctx context.Context) []api.ReachTo
}

// Base holds the dependencies of all handlers: this node's cluster member and its logger.
type Base struct {
	Cluster Cluster
	Log     *slog.Logger
	// Local is the token of local programs, or nil. It is valid even before a commit has granted
	// it.
	Local *fsm.Access
	// BeforeSubmit, if set, completes or rejects the spec of every new submission.
	BeforeSubmit func(*http.Request, *fsm.Spec) error
}

// Caller identifies the sender of a request. The zero value is unauthenticated.
type Caller struct {
	User   string
	Role   fsm.Role
	Access *fsm.Access
	// Experiment is the ID of the experiment whose program acts on behalf of User, or 0 for a
	// direct request.
	Experiment uint64
	running    Running
	// Refused is the reason that the request's credentials were rejected. It is nil if there were
	// none.
	Refused *api.Error
}

type callerKey struct{}

// WithCaller returns a copy of r with c as its caller.
func WithCaller(r *http.Request, c Caller) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), callerKey{}, c))
}

// CallerOf returns the caller of a request.
func CallerOf(r *http.Request) Caller { return CallerIn(r.Context()) }

// CallerIn returns the caller of the request from whose context ctx is derived.
func CallerIn(ctx context.Context) Caller {
	c, _ := ctx.Value(callerKey{}).(Caller)
	return c
}

// StillSignedIn reports whether the caller of a long stream may continue. The token may have been
// revoked in the meantime.
func (s *Base) StillSignedIn(r *http.Request) bool { return s.CallerNow(r).Access != nil }

// CallerNow returns the caller of a long request with their current role, or the zero Caller if
// their token is no longer valid.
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

// MayChange returns an error unless the caller may change e. Administrators may change all
// experiments, other users only their own.
func MayChange(c Caller, e *fsm.Experiment) error {
	if c.Role.Allows(fsm.Admin) || c.User == e.User {
		return nil
	}
	return api.NewError(http.StatusForbidden, message.New("api.not_owner", "experiment", e.ID, "user", e.User), message.New("api.owner_or_admin"))
}

// MayPassOthers reports whether the caller may use the priority urgent and move experiments ahead
// of other users'.
func MayPassOthers(v fsm.View, c Caller) bool {
	return c.Role.Allows(fsm.Admin) || v.LimitsOf(fsm.Subject{User: c.User}).Urgent
}

// MayUseHigh reports whether the caller may use the priority high.
func MayUseHigh(v fsm.View, c Caller) bool {
	return MayPassOthers(v, c) || v.LimitsOf(fsm.Subject{User: c.User}).High
}

// ErrSignedOut stops a stream whose caller is no longer signed in.
var ErrSignedOut = message.Err("api.token_expired")

// freshWait is how long a request waits for its node to catch up before the client is told to
// retry. Catching up takes 1 to 6 s after a start.
const freshWait = 2 * time.Second

// WaitUntilFresh waits until the replica can serve reads: it has caught up with the leader, or
// there is no leader and it has the last known state. Before that it would lack tokens and
// experiments that the other nodes know.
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

// catchUpTime is how long a read waits for a change that its caller made on another node. Entries
// arrive within 100 ms.
const catchUpTime = 2 * time.Second

// CatchUp waits until this node has applied the log up to index.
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

// leaderWait is how long a request waits for the leader, to find out whether an unknown object is
// merely new.
const leaderWait = time.Second

// CatchUpWithLeader waits until the replica has all entries committed so far. On failure it returns
// a retryable error, because an object that the replica lacks may still exist.
func (s *Base) CatchUpWithLeader(ctx context.Context) *api.Error {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	if err := s.Cluster.Barrier(ctx); err != nil {
		s.Log.DebugContext(ctx, "cannot get the commit index from the leader", "error", err)
		return NotReady(message.New("start.catching_up"))
	}
	return nil
}

// barrierTime is how long a client may wait for the leader to report its commit index.
const barrierTime = 2 * time.Second

// InThisLog reports whether this cluster's log has reached index. After a restore from a backup,
// the log is shorter than the indexes that clients remember, and waiting for it to catch up would
// suppress events for days.
func (s *Base) InThisLog(ctx context.Context, index uint64) bool {
	state := s.Cluster.State()
	if index <= state.Index() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, barrierTime)
	defer cancel()
	return s.Cluster.Barrier(ctx) == nil && index <= state.Index()
}

// NowOf returns the current time, but never earlier than the state's time. A node with a lagging
// clock thus correctly shows a reservation that has just started or ended.
func (s *Base) NowOf(v fsm.View) time.Time {
	if now := s.Cluster.Now(); now.After(v.Time()) {
		return now
	}
	return v.Time()
}
