package worker

import (
	"context"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
)

// Frozen is an attempt that stands still because its lease has ended.
type Frozen struct {
	Token      fsm.Token
	Experiment uint64
	Since      time.Time // by this machine's clock
	Lease      time.Duration
}

// lookFrozen is how often attempts whose lease should have ended are looked at.
const lookFrozen = time.Second

// Frozen gives the attempts of this machine that stand still until a word comes, in the order of their tokens.
func (w *Worker) Frozen() []Frozen {
	w.tasks.mu.Lock()
	defer w.tasks.mu.Unlock()
	var list []Frozen
	for _, t := range w.tasks.all {
		if t.frozen != nil && t.orphan.frozen == "" {
			list = append(list, *t.frozen)
		}
	}
	slices.SortFunc(list, func(a, b Frozen) int { return strings.Compare(a.Token.String(), b.Token.String()) })
	return list
}

// frozenWatcher polls the supervisors of attempts whose lease has expired, for Worker.Frozen.
type frozenWatcher struct {
	tasks    *taskTable
	fences   Fences
	boottime func() time.Duration
}

// watchFrozen keeps in mind what stands still, until ctx ends. The supervisors decide it; here it is only told to people.
func (f *frozenWatcher) watchFrozen(ctx context.Context) error {
	for backoff.Sleep(ctx, lookFrozen) == nil {
		kick := f.tasks.leaseKick()
		if len(f.tasks.tokens()) == 0 {
			select {
			case <-ctx.Done():
			case <-kick: // an attempt
			}
		}
		var g errgroup.Group
		g.SetLimit(atOnce)
		for token, t := range f.overdue() {
			g.Go(func() error {
				f.lookFrozen(ctx, token, t)
				return nil
			})
		}
		// The functions above give no error.
		_ = g.Wait()
	}
	return ctx.Err()
}

// overdue gives the attempts whose lease should have ended by now, and forgets that the others were frozen.
func (f *frozenWatcher) overdue() map[fsm.Token]*task {
	f.tasks.mu.Lock()
	defer f.tasks.mu.Unlock()
	due := map[fsm.Token]*task{}
	now := f.boottime()
	for token, t := range f.tasks.all {
		switch {
		case t.lease.launched && t.lease.length > 0 && now >= t.lease.start+t.lease.length:
			due[token] = t
		default:
			t.frozen = nil
		}
	}
	return due
}

func (f *frozenWatcher) lookFrozen(ctx context.Context, token fsm.Token, t *task) {
	s, err := f.fences.Standing(ctx, token.String())
	if err != nil {
		return // it has just ended, or is asked again
	}
	f.tasks.mu.Lock()
	defer f.tasks.mu.Unlock()
	switch {
	case !s.Frozen:
		t.frozen = nil
	case t.frozen == nil: // once: a time that is counted anew each second would seem to move
		t.frozen = &Frozen{Token: token, Experiment: t.about.experiment, Since: time.Now().Add(-s.For).Round(time.Second), Lease: t.lease.length}
	}
}
