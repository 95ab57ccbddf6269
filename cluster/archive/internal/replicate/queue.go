package replicate

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/runs"
)

const (
	// workers is how many experiments are reconciled at once, so that a large one delays no other.
	workers = 4
	// firstRetry is the delay before unfinished work is taken up again. It doubles up to lastRetry.
	firstRetry = 500 * time.Millisecond
	lastRetry  = time.Minute
)

// Queue holds the experiments that wait to be reconciled. It is safe for concurrent use.
type Queue struct {
	wake chan struct{}

	mu      sync.Mutex
	waiting map[catalog.Scope]entry
	active  map[uint64]bool
}

type entry struct {
	task
	due   time.Time
	delay time.Duration // before the last retry
}

// NewQueue returns an empty Queue.
func NewQueue() *Queue {
	return &Queue{wake: make(chan struct{}, 1), waiting: map[catalog.Scope]entry{}, active: map[uint64]bool{}}
}

// Add schedules a scope after a delay, unless it is due sooner.
func (q *Queue) Add(scope catalog.Scope, delay time.Duration) {
	q.add(entry{scope: scope, due: time.Now().Add(delay)})
}

func (q *Queue) add(e entry) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if old, queued := q.waiting[e.scope]; !queued || e.due.Before(old.due) {
		q.waiting[e.scope] = e
	}
	q.signal()
}

func (q *Queue) signal() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// next removes the entry that has been due longest, or returns how long to wait for one.
func (q *Queue) next() (first entry, wait time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	first.due = time.Now().Add(time.Hour)
	for _, e := range q.waiting {
		if len(q.active) < workers && !q.active[e.scope.Experiment] && e.due.Before(first.due) {
			first = e
		}
	}
	wait = time.Until(first.due)
	if wait <= 0 {
		delete(q.waiting, first.scope)
		q.active[first.scope.Experiment] = true
	}
	return first, wait
}

// run reconciles the entries as they become due, until ctx ends.
func (q *Queue) run(ctx context.Context, rc *Reconciler) error {
	var work sync.WaitGroup
	defer work.Wait()
	for ctx.Err() == nil {
		e, wait := q.next()
		if wait <= 0 {
			work.Go(func() {
				q.handle(ctx, rc, e)
				q.mu.Lock()
				defer q.mu.Unlock()
				delete(q.active, e.scope.Experiment)
				q.signal()
			})
			continue
		}
		select {
		case <-ctx.Done():
		case <-q.wake:
		case <-time.After(wait):
		}
	}
	return nil
}

// handle reconciles an entry, and schedules it again if work remains. After lastRetry it is left to
// the repair rounds.
func (q *Queue) handle(ctx context.Context, rc *Reconciler, e entry) (p plan.Plan, done bool) {
	p, err := rc.reconcile(ctx, e.task)
	if err != nil && ctx.Err() == nil && !errors.Is(err, peer.ErrBusy) {
		rc.Logger.Info("an experiment is not fully replicated yet", "experiment", e.scope.Experiment, "error", err)
	}
	live := e.scope.Run != runs.Ref{}
	done = err == nil && (!p.Pending || (live && len(p.Sends) > 0))
	e.delay = max(firstRetry, 2*e.delay)
	if !done && e.delay < lastRetry {
		// The jitter separates machines that have refused each other their locks.
		e.due = time.Now().Add(e.delay + rand.N(e.delay))
		q.add(e)
	}
	return p, done
}
