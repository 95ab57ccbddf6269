package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// barrierPause is the delay before a new leader retries its first barrier.
const barrierPause = 5 * time.Millisecond

// ErrTermEnded is the cause of the end of a leadership's context.
var ErrTermEnded = errors.New("this node's leadership has ended")

// Lead calls fn once for each term that this node wins, after the barrier, until ctx is done.
func (l *Leadership) Lead(ctx context.Context, fn func(ctx context.Context, term uint64) error) error {
	var served *ledTerm
	for {
		news := l.Changed()
		r := l.current()
		if r != nil && r != served && !r.over() {
			served = r
			if err := l.serveTerm(ctx, r, fn); err != nil {
				return err
			}
			continue
		}
		select {
		case <-news:
		case <-ctx.Done():
			return nil
		}
	}
}

func (l *Leadership) serveTerm(ctx context.Context, r *ledTerm, fn func(ctx context.Context, term uint64) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var watch sync.WaitGroup
	watch.Go(func() {
		select {
		case <-r.ended:
			cancel(ErrTermEnded)
		case <-ctx.Done():
		}
	})
	defer watch.Wait()
	defer cancel(nil)
	for l.barrier(ctx) != nil {
		if backoff.Sleep(ctx, barrierPause) != nil {
			return nil
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	err := fn(ctx, r.term)
	if ctx.Err() != nil {
		return nil // whatever fn met, it met it because its term or the member ended
	}
	if err != nil {
		return fmt.Errorf("lead term %d: %w", r.term, err)
	}
	return nil
}

// ledTerm is one term that this node leads.
type ledTerm struct {
	term  uint64
	ended chan struct{}
}

func (r *ledTerm) over() bool {
	select {
	case <-r.ended:
		return true
	default:
		return false
	}
}

// Leadership knows who leads and wakes who waits for news of it.
type Leadership struct {
	node     *Node
	barrier  func(context.Context) error
	keepOnly func(leader string)
	// successor leads instead of this node while raft waits here for a slow disk; nil otherwise.
	successor atomic.Pointer[string]

	mu   sync.Mutex
	news chan struct{}
	now  *ledTerm
	none time.Time // since when nobody is known to lead; zero while somebody is
	// revised says that this node leads, or does not, without a word from raft.
	revised chan struct{}
}

// NewLeadership returns a Leadership that tracks node. barrier must wait until everything that was
// committed is applied. keepOnly is called with each new leader, and with "" after a long time
// without one, so that the caller can close its connections to former leaders.
func NewLeadership(node *Node, barrier func(context.Context) error, keepOnly func(leader string)) *Leadership {
	return &Leadership{node: node, barrier: barrier, keepOnly: keepOnly, news: make(chan struct{}), none: time.Now(), revised: make(chan struct{}, 1)}
}

// note keeps since when nobody leads.
func (l *Leadership) note(known bool, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case known:
		l.none = time.Time{}
	case l.none.IsZero():
		l.none = now
	}
}

// Missing gives how long nobody has been known to lead.
func (l *Leadership) Missing(now time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.none.IsZero() {
		return 0
	}
	return now.Sub(l.none)
}

// Changed returns a channel that is closed when the leader may have changed.
func (l *Leadership) Changed() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.news
}

// Wake closes the channel that Changed has returned.
func (l *Leadership) Wake() {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.news)
	l.news = make(chan struct{})
}

func (l *Leadership) current() *ledTerm {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.now
}

// refresh has the term compared with whether this node leads.
func (l *Leadership) refresh() {
	select {
	case l.revised <- struct{}{}:
	default: // somebody has said so already
	}
}

// set ends the present term, if any, and begins a new one for a term that was won.
func (l *Leadership) set(won bool, term uint64) {
	l.mu.Lock()
	if l.now != nil {
		close(l.now.ended)
		l.now = nil
	}
	if won {
		l.now = &ledTerm{term: term, ended: make(chan struct{})}
	}
	l.mu.Unlock()
	l.Wake()
}

// Run reads raft's notices for as long as the member runs; raft blocks on them.
func (l *Leadership) Run(ctx context.Context) error {
	last := ""
	var lost <-chan time.Time
	for {
		select {
		case won := <-l.node.terms:
			l.set(won, l.node.CurrentTerm())
		case <-l.revised:
			if leads := l.IsLeader(); leads != (l.current() != nil) {
				l.set(leads, l.node.CurrentTerm())
			}
		case <-l.node.leaders:
		case <-lost:
			// Who still waits for an answer of the last leader waits in vain, and would for as long as its connection lives.
			l.keepOnly("")
		case <-ctx.Done():
			l.set(false, 0)
			return nil
		}
		id, known := l.Leader()
		l.note(known, time.Now())
		switch {
		case known:
			lost = nil
		case lost == nil:
			lost = time.After(l.WithoutLeader())
		}
		if known && id != last {
			last = id
			l.node.logger.Info("leader", "node", id, "self", id == l.node.id)
			l.keepOnly(id)
		}
		l.Wake()
	}
}

// leaderlessLimit is how long there is no leader before a proposal gives up early. A client is to have the reason within 5 s of
// the cut, and a node that is cut off with its leader believes in it for up to 1.8 s more: the leader's lease (0.5 s), then up to
// two heartbeat times. For the others an election takes 1.4 s from the cut, of which they know for less than a second that
// nobody leads, and its votes may be split once.
const leaderlessLimit = 2500 * time.Millisecond

// WithoutLeader is leaderlessLimit, or more where an election takes longer.
func (l *Leadership) WithoutLeader() time.Duration {
	return max(leaderlessLimit, 4*l.node.timing.Heartbeat)
}

// Leader gives the ID of the node that leads, as far as this node knows.
func (l *Leadership) Leader() (id string, known bool) {
	_, leader := l.node.raft.LeaderWithID()
	if to := l.successor.Load(); to != nil && (leader == "" || string(leader) == l.node.id) {
		return *to, true
	}
	return string(leader), leader != ""
}

// IsLeader says whether this node believes that it leads. Only a committed entry proves it; see Barrier.
func (l *Leadership) IsLeader() bool {
	return l.successor.Load() == nil && l.node.Leads()
}

// SetSuccessor records that another voter leads while raft waits for this node's disk.
func (l *Leadership) SetSuccessor(id string) {
	l.successor.Store(&id)
	l.refresh()
}

// ClearSuccessor reverts SetSuccessor, so that raft's own view counts again.
func (l *Leadership) ClearSuccessor() {
	if l.successor.Swap(nil) != nil {
		l.refresh()
	}
}

// LastContact returns the time since the leader was last heard: 0 on the leader, negative if never.
func (l *Leadership) LastContact() time.Duration {
	switch leads, last := l.IsLeader(), l.node.raft.LastContact(); {
	case leads:
		return 0
	case last.IsZero():
		return -1
	default:
		return time.Since(last)
	}
}
