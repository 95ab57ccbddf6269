package worker

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
)

// Renewals asks the leader, by whatever way, whether attempts of this machine are still the ones. It is tried for as long as
// ctx lives, and no answer is an error.
type Renewals interface {
	Renew(ctx context.Context, tokens []fsm.Token) (Verdict, error)
}

// Verdict is the cluster's answer. What is in none of the lists is not decided.
type Verdict struct {
	Valid   []fsm.Token // may execute on, counted from when the question was sent
	Revoked []fsm.Token // are over and must be killed
	Unknown []fsm.Token // the state has no such attempt
}

// Fences are the supervisors as the lease protocol sees them.
type Fences interface {
	// Renew says that an attempt was confirmed in answer to a question sent at sent, on the clock of Options.Boottime.
	Renew(ctx context.Context, token string, sent time.Duration) error
	// Revoke kills an attempt without grace.
	Revoke(ctx context.Context, token, why string) error
	// Freeze lets nothing of an attempt execute any more, until it is revoked.
	Freeze(ctx context.Context, token, why string) error
	// Standing says how an attempt stands right now.
	Standing(ctx context.Context, token string) (executor.Standing, error)
}

// lease is what the worker knows of one attempt's lease, guarded by taskTable.mu. The supervisor alone enforces it.
type lease struct {
	length  time.Duration // 0: none
	start   time.Duration // Boottime when the newest confirmed question was sent, or the record was made
	revoked bool          // the cluster has closed it, and its end is certain
	// launched says that a supervisor may exist, so that only it can end the attempt.
	launched bool
	news     chan struct{} // closed and made anew when start or revoked changes
}

const (
	// renewAtMost is the longest time between two renewals.
	renewAtMost = 10 * time.Second
	// renewTries is how many times an unanswered renewal is repeated within the time of one that was answered.
	renewTries = 4
	// shortestAsk is the least time for all ways of one question.
	shortestAsk = 2 * time.Second
)

// firstAsk is how soon the first question is repeated when nobody answers it; it doubles up to the usual time. A machine
// that has just come up waits for it with all new work.
const firstAsk = 50 * time.Millisecond

// leaseKeeper renews the leases of all tasks and passes the cluster's verdicts to the supervisors.
type leaseKeeper struct {
	tasks    *taskTable
	replica  *replica.Replica
	renewals Renewals
	fences   Fences
	orphans  *orphanHandler
	boottime func() time.Duration
	logger   *slog.Logger

	// heard is closed once the cluster has answered; before that nothing new begins.
	heard     chan struct{}
	heardOnce sync.Once
}

// open lets new work begin.
func (k *leaseKeeper) open() { k.heardOnce.Do(func() { close(k.heard) }) }

// mayBegin says whether new work may begin.
func (k *leaseKeeper) mayBegin() bool {
	return chans.IsClosed(k.heard)
}

// renew asks for all attempts of this machine, again and again, until ctx ends. The first question is asked in any case.
func (k *leaseKeeper) renew(ctx context.Context) error {
	first := firstAsk
	for {
		kick, changed := k.tasks.leaseKick(), k.replica.State().Changed()
		tokens, every := k.leased()
		if len(tokens) == 0 && k.mayBegin() && !k.restored() {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-kick:
				continue
			case <-changed:
				continue
			}
		}
		wait := every
		switch {
		case k.renewOnce(ctx, tokens, every):
			k.open()
		case !k.mayBegin():
			wait = min(first, every/renewTries)
			first = 2 * wait
		default:
			wait = every / renewTries
		}
		timer := time.NewTimer(wait)
		select {
		case <-ctx.Done():
			timer.Stop()
			return ctx.Err()
		case <-timer.C:
		case <-kick: // a new attempt; those of before lose nothing by being asked for early
			timer.Stop()
			if backoff.Sleep(ctx, min(wait, every/renewTries)) != nil {
				return ctx.Err()
			}
		}
	}
}

// restored says that the state has gone back once. Then each new leader waits until every machine has said what it runs,
// also that it runs nothing.
func (k *leaseKeeper) restored() bool { return k.replica.View().EpochExperiments() > 0 }

// leased gives the attempts that may execute or are about to under a lease, and how often to ask for them. Those that hold
// are among them once they run: their lease cannot end, but somebody may have closed them. Orphans stand still, so they need no
// answer.
func (k *leaseKeeper) leased() (tokens []fsm.Token, every time.Duration) {
	k.tasks.mu.Lock()
	defer k.tasks.mu.Unlock()
	every = renewAtMost
	for token, t := range k.tasks.all {
		if t.lease.revoked || t.orphan.frozen != "" || t.lease.length == 0 && !t.lease.launched {
			continue
		}
		tokens = append(tokens, token)
		if t.lease.length > 0 {
			every = min(every, t.lease.length/10)
		}
	}
	return tokens, every
}

// renewOnce asks once and tells the supervisors. It says whether there was an answer.
func (k *leaseKeeper) renewOnce(ctx context.Context, tokens []fsm.Token, every time.Duration) bool {
	sent := k.boottime() // before the question leaves: the lease never counts from later than that
	asking, cancel := context.WithTimeout(ctx, max(2*every, shortestAsk))
	verdict, err := k.renewals.Renew(asking, tokens)
	cancel()
	if err != nil {
		k.logger.DebugContext(ctx, "failed to renew leases; retrying", "error", err)
		return false
	}
	var g errgroup.Group
	g.SetLimit(atOnce)
	each := func(tokens []fsm.Token, do func(context.Context, fsm.Token)) {
		for _, token := range tokens {
			g.Go(func() error {
				do(ctx, token)
				return nil
			})
		}
	}
	each(slices.DeleteFunc(verdict.Valid, func(t fsm.Token) bool { return !k.confirm(t, sent) }), func(ctx context.Context, token fsm.Token) {
		if err := k.fences.Renew(ctx, token.String(), sent); err != nil && ctx.Err() == nil {
			k.logger.InfoContext(ctx, "failed to pass the lease renewal to the supervisor", "token", token.String(), "error", err)
		}
	})
	each(verdict.Revoked, k.giveUp)
	each(verdict.Unknown, k.orphans.unknown)
	// The functions above give no error.
	_ = g.Wait()
	return true
}

// atOnce is how many supervisors are spoken to at the same time: one that hangs must not use up the leases of the others.
const atOnce = 16

// confirm counts the lease of an attempt from sent, and says whether it has one that its supervisor must hear of.
func (k *leaseKeeper) confirm(token fsm.Token, sent time.Duration) bool {
	k.tasks.mu.Lock()
	defer k.tasks.mu.Unlock()
	t := k.tasks.all[token]
	if t == nil {
		return false
	}
	t.orphan.answers = 0
	if sent > t.lease.start {
		t.lease.start = sent
		t.lease.wakeLocked()
	}
	return t.lease.length > 0
}

// giveUp ends an attempt that the cluster has closed.
func (k *leaseKeeper) giveUp(ctx context.Context, token fsm.Token) {
	k.tasks.mu.Lock()
	t := k.tasks.all[token]
	if t == nil {
		k.tasks.mu.Unlock()
		return
	}
	launched := t.lease.launched
	if !launched {
		t.lease.revoked = true // it will not be launched any more
		t.lease.wakeLocked()
	}
	k.tasks.mu.Unlock()
	if !launched {
		return
	}
	err := k.fences.Revoke(ctx, token.String(), "the cluster revoked this attempt")
	k.logger.InfoContext(ctx, "revoked", "token", token.String(), "error", err)
	if err != nil {
		return // asked for again, and revoked again
	}
	k.tasks.mu.Lock()
	defer k.tasks.mu.Unlock()
	t.lease.revoked = true
	t.lease.wakeLocked()
}

func (l *lease) wakeLocked() {
	if l.news != nil {
		close(l.news)
	}
	l.news = make(chan struct{})
}

var errRevoked = errors.New("the cluster revoked the attempt")

// awaitValid returns once the attempt's lease is valid, counted from before Start was first proposed.
// If the lease has expired, it waits for a renewal. It returns errRevoked if the cluster has closed
// the attempt. After nil, a supervisor may exist.
func (k *leaseKeeper) awaitValid(ctx context.Context, token fsm.Token) error {
	for {
		k.tasks.mu.Lock()
		l := &k.tasks.all[token].lease
		switch {
		case l.revoked:
			k.tasks.mu.Unlock()
			return errRevoked
		case l.length == 0 || k.boottime() < l.start+l.length:
			l.launched = true
			k.tasks.kickLocked()
			k.tasks.mu.Unlock()
			return nil
		}
		news := l.news
		k.tasks.mu.Unlock()
		k.logger.InfoContext(ctx, "lease expired before launch; waiting for a renewal", "token", token.String())
		if err := chans.Wait(ctx, news); err != nil {
			return err
		}
	}
}

// hold puts an attempt under a lease that counts from start, so that it is renewed from now on.
func (k *leaseKeeper) hold(token fsm.Token, length, start time.Duration) {
	if length <= 0 || k.renewals == nil {
		return
	}
	k.tasks.mu.Lock()
	defer k.tasks.mu.Unlock()
	t := k.tasks.all[token]
	if t == nil {
		return
	}
	t.lease.length, t.lease.start = length, max(start, t.lease.start)
	t.lease.wakeLocked()
	k.tasks.kickLocked()
}

// launched says that a supervisor stands over the attempt already.
func (k *leaseKeeper) launched(token fsm.Token) {
	k.tasks.mu.Lock()
	defer k.tasks.mu.Unlock()
	if t := k.tasks.all[token]; t != nil {
		t.lease.launched = true
	}
}

// leaseOf is the length of a lease that was found on disk; if its record is damaged, what the state says. The supervisor has
// read the record when it was whole.
func (k *leaseKeeper) leaseOf(f executor.Found, token fsm.Token) time.Duration {
	if a := k.replica.View().Attempt(token); a != nil && f.Lease == 0 {
		return time.Duration(a.Lease)
	}
	return f.Lease
}
