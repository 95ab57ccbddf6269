package faults

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/history"
	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/cmd/internal/harness/workload"
	"github.com/deveronica/cvlab/ui/api"
)

// absence is a worker that is cut off for a while, with its jobs.
type absence struct {
	l     *lab.Cluster
	work  *workload.Jobs
	slack time.Duration // as in bed

	m        *lab.Node
	jobs     []uint64
	attempts map[uint64]int // at the cut
	pids     map[uint64]int
	// The worker was cut off between connected and cut. These times count from the boot.
	connected, cut, healed time.Duration
}

func (b *bed) newAbsence(ctx context.Context, m *lab.Node, jobs int) *absence {
	a := &absence{l: b.l, work: b.jobs, slack: b.slack, m: m, jobs: b.jobs.StartMovable(ctx, m, jobs), attempts: map[uint64]int{}, pids: map[uint64]int{}}
	h := b.jobs.History()
	for _, id := range a.jobs {
		last := h.Newest(id)
		a.attempts[id] = last.Attempt
		a.pids[id] = last.PID
	}
	return a
}

// leave cuts the worker off all others.
func (a *absence) leave(ctx context.Context) {
	a.cutOff(func() error { return a.m.Isolate(ctx, a.l.Except(a.m)...) })
}

// cutOff begins the absence with a fault, which may take seconds on a busy machine.
func (a *absence) cutOff(fault func() error) {
	a.connected = a.work.Uptime()
	a.l.Must(fault())
	a.cut = a.work.Uptime()
}

// comeBack ends the worker's absence.
func (a *absence) comeBack(ctx context.Context) {
	a.healed = a.work.Uptime()
	a.l.Must(a.m.Reconnect(ctx))
}

// requeued waits until a job testifies in a later attempt than the worker's, and checks that it is
// not too early: the newest renewal was at most 2 s before the cut, three periods, since a busy
// machine renews late.
func (a *absence) requeued(ctx context.Context, id uint64) {
	a.l.Until(ctx, leaseWait+20*time.Second*a.slack, fmt.Sprintf("experiment %d to restart on another node", id), func() bool {
		a.l.Sleep(ctx, 50*time.Millisecond)
		return a.work.History().Newest(id).Attempt > a.attempts[id]
	})
	leads, _ := a.l.LeaderAmong(ctx, a.l.Except(a.m))
	d, err := a.l.Detail(ctx, leads, id)
	a.l.Must(err)
	a.l.Must(a.notEarly(d, time.Now().Add(-a.work.Uptime())))
}

// notEarly checks when the worker's attempt was given up: the new one is held back for longer, so
// its start tells less.
func (a *absence) notEarly(d api.Detail, booted time.Time) error {
	i := slices.IndexFunc(d.Attempts, func(x api.Attempt) bool { return x.Number == a.attempts[d.ID] })
	switch {
	case i < 0:
		return fmt.Errorf("attempt %d of experiment %d is not recorded", a.attempts[d.ID], d.ID)
	case d.Attempts[i].EndedAt == nil:
		return fmt.Errorf("experiment %d restarted on another node while attempt %d was open", d.ID, d.Attempts[i].Number)
	}
	earliest := booted.Add(a.connected - shortLease/3 + leaseWait)
	if early := earliest.Sub(*cmp.Or(d.Attempts[i].GivenUpAt, d.Attempts[i].EndedAt)); early > 0 {
		return fmt.Errorf("attempt %d of experiment %d expired %v too early", d.Attempts[i].Number, d.ID, early.Round(time.Millisecond))
	}
	return nil
}

// lastSign is how long after the cut the worker's attempt testified last.
func (a *absence) lastSign(h history.History, id uint64) time.Duration {
	life := h.Of(id, a.attempts[id])
	return time.Duration(life[len(life)-1].At) - a.cut
}

// killed waits until the worker's old processes are gone, and gives how long that took from the
// moment given.
func (a *absence) killed(ctx context.Context, from time.Duration) time.Duration {
	for _, id := range a.jobs {
		a.work.WaitProcessGone(ctx, 5*time.Second*a.slack, a.pids[id])
	}
	return a.work.Uptime() - from
}

// cutUntilRequeued cuts a worker off after a while, and heals it a while after all its jobs have
// gone on elsewhere.
func (a *absence) cutUntilRequeued(ctx context.Context, before, after time.Duration) (worst time.Duration) {
	a.l.Sleep(ctx, before)
	a.leave(ctx)
	for _, id := range a.jobs {
		a.requeued(ctx, id)
	}
	a.l.Sleep(ctx, after)
	h := a.work.History()
	for _, id := range a.jobs {
		sign := a.lastSign(h, id)
		if worst = max(worst, sign); sign > frozenLimit(a.slack) {
			a.l.Must(fmt.Errorf("attempt %d of experiment %d ran %v after its worker was partitioned; the lease is %v", a.attempts[id], id, sign, shortLease))
		}
		a.l.Mustf(syscall.Kill(a.pids[id], 0), "the process of experiment %d is gone, but should be frozen", id)
	}
	a.comeBack(ctx)
	a.killed(ctx, a.healed)
	return worst
}

// cutFor cuts a worker off for a time. Afterwards its jobs go on in the same process, or that is
// killed and they go on elsewhere.
func (a *absence) cutFor(ctx context.Context, length time.Duration) (worst time.Duration) {
	a.leave(ctx)
	a.l.Sleep(ctx, length)
	a.comeBack(ctx)
	for _, id := range a.jobs {
		worst = max(worst, a.decided(ctx, id, length))
	}
	return worst
}

// decided waits until a healed worker's job goes on here or elsewhere, and gives how long the
// worker took to thaw or kill it.
func (a *absence) decided(ctx context.Context, id uint64, length time.Duration) (took time.Duration) {
	a.l.Until(ctx, leaseWait+20*time.Second*a.slack, fmt.Sprintf("experiment %d to continue after %v", id, length), func() bool {
		h := a.work.History()
		last := h.Newest(id)
		switch {
		case last.Attempt > a.attempts[id]:
			took = a.killed(ctx, a.healed)
			return true
		case time.Duration(last.At) <= a.healed+time.Second:
			a.l.Sleep(ctx, 50*time.Millisecond)
			return false
		case last.PID != a.pids[id]:
			a.l.Must(fmt.Errorf("reconnected after %v: experiment %d continued as process %d, want %d", length, id, last.PID, a.pids[id]))
		}
		took = time.Duration(h.Of(id, last.Attempt).Since(int64(a.healed))[0].At) - a.healed
		return true
	})
	return took
}

// frozenLimit is how long after the cut an attempt may still run: its lease, plus one second.
func frozenLimit(slack time.Duration) time.Duration { return shortLease + time.Second*slack }
