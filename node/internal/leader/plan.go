package leader

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/ui/analysis/search"
)

// atOnce is how many assignments are in flight together. They share Raft's group commit, so a sweep that starts on a
// whole cluster costs a few disk writes instead of one after another.
const atOnce = 64

// After a plan there is none for four times as long as it took: ten thousand submissions that wait take milliseconds to look through,
// every further one is a change, and a fifth of a core is enough for that. restMost is for a plan that the machine has interrupted.
const (
	restShare = 4
	restMost  = 25 * time.Millisecond
)

// plan makes a plan whenever the state or the machines' health has changed, and carries it out.
func (l *Leader) plan(ctx context.Context) error {
	var c clock
	began := time.Now()
	var planned sched.Input
	var p sched.Plan
	for {
		// Both are taken before the inputs are read: a change that comes while planning is seen afterwards.
		state, health := l.o.Cluster.State().Changed(), l.o.Health.HealthChanged()
		in := l.input(&c, time.Since(began))
		made := time.Now()
		if !sched.Unchanged(planned, p, in) {
			planned, p = in, sched.Make(in)
		}
		soonest := time.Now().Add(min(restMost, restShare*time.Since(made)))
		commands, heldBack := l.commands(in, p)
		switch changed := l.carryOut(ctx, commands); {
		case changed:
		case heldBack && len(commands) == 0:
			sleep(ctx, planAtMost, state, nil)
		case !p.Empty():
			// Everything was refused. Even a refused entry wakes whoever watches the state, so waiting for a change would
			// not wait at all, and a planner that disagrees with the state machine would fill the log.
			sleep(ctx, planAtMost, nil, nil)
		case idle(in.View):
			_ = chans.Wait(ctx, state) // how machines feel matters to nobody
		case p.Wake > 0:
			sleep(ctx, min(planAtLeast, p.Wake-in.Now.Sub(planned.Now)), state, health)
		default:
			sleep(ctx, planAtLeast, state, health)
		}
		if err := backoff.Sleep(ctx, time.Until(soonest)); err != nil {
			return err
		}
	}
}

// idle says that nothing waits, nothing runs, and no pinned copy is to be retried.
func idle(v fsm.View) bool {
	for range v.ByStatus(fsm.Pending) {
		return false
	}
	for range v.Open("") {
		return false
	}
	for range sched.FailedPins(v) {
		return false
	}
	return true
}

// sleep waits for a changed state, for changed health but then at least planAtMost, or for at most wait.
func sleep(ctx context.Context, wait time.Duration, state, health <-chan struct{}) {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	soonest := time.NewTimer(min(wait, planAtMost))
	defer soonest.Stop()
	early := soonest.C
	var late <-chan struct{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-state:
			return
		case <-timer.C:
			return
		case <-early:
			early, late = nil, health
		case <-late:
			return
		}
	}
}

// input gathers what the planner needs.
func (l *Leader) input(c *clock, leading time.Duration) sched.Input {
	v := l.o.Cluster.State().View()
	return sched.Input{View: v, Now: c.now(v, time.Now()), Leading: leading, Health: l.o.Health.Health()}
}

// carryOut proposes what the plan says and tells whether any fact has changed by it.
func (l *Leader) carryOut(ctx context.Context, commands []fsm.Command) bool {
	var g errgroup.Group
	g.SetLimit(atOnce)
	var changed atomic.Bool
	for _, c := range commands {
		g.Go(func() error {
			if l.propose(ctx, c) {
				changed.Store(true)
			}
			return nil
		})
	}
	// The functions above give no error: what failed is planned again.
	_ = g.Wait()
	return changed.Load()
}

// commands are a plan as changes of the state. heldBack says that some assignments wait until others have started.
func (l *Leader) commands(in sched.Input, p sched.Plan) (list []fsm.Command, heldBack bool) {
	v, trials := in.View, samplers{}
	room := mayAssign(v, in.Now, len(p.Assignments))
	for _, a := range p.Assignments {
		if !l.mayStart(v, a.Experiment, time.Now()) {
			continue // tried again within planAtMost
		}
		if heldBack = len(list) == room; heldBack {
			break
		}
		c := a.Command(l.lease(v, a.Experiment))
		c.Point = trials.point(v, a.Experiment)
		list = append(list, c)
	}
	for _, c := range p.Cancels {
		list = append(list, &fsm.Cancel{Experiments: []uint64{c.Experiment}, Reason: c.Reason})
	}
	for _, w := range p.Withdrawals {
		list = append(list, &fsm.Withdraw{Token: w.Token, Reason: w.Reason, Node: w.Node, Stalled: w.Stalled})
	}
	for _, x := range p.Excuses {
		list = append(list, &fsm.Excuse{Node: x.Node, Experiments: x.Experiments})
	}
	for _, c := range p.GiveUps {
		list = append(list, &c)
	}
	if len(p.Releases) > 0 {
		list = append(list, &fsm.Release{Experiments: p.Releases})
	}
	for _, c := range p.Preemptions {
		list = append(list, &c)
	}
	for _, c := range p.Pauses {
		// A program may exit on the request, so its originals are checked first.
		if l.o.Confirmed == nil || l.o.Confirmed(v.Spec(v.Experiment(v.Attempt(c.Token).Experiment))) {
			list = append(list, &c)
		}
	}
	for _, c := range p.Unpauses {
		list = append(list, &c)
	}
	for _, c := range p.Wanted {
		list = append(list, &fsm.WantTree{Tree: c.Tree, Nodes: []string{c.Node}})
	}
	for _, c := range p.Unwanted {
		list = append(list, &fsm.DropTree{Tree: c.Tree, Node: c.Node, Reason: fsm.DropUnwanted})
	}
	for _, c := range p.Scans {
		list = append(list, &c)
	}
	for _, c := range p.Stages {
		list = append(list, &c)
	}
	if p.Promise != nil {
		list = append(list, p.Promise)
	}
	return list, heldBack
}

func (l *Leader) propose(ctx context.Context, c fsm.Command) bool {
	r, err := l.o.Cluster.Propose(ctx, fsm.Entry{By: "leader", At: time.Now().UTC(), Command: c})
	switch {
	case errors.Is(err, context.Canceled):
		return false
	case err != nil:
		l.o.Logger.Warn("could not commit a decision; planning again", "command", c.Kind(), "error", err)
		return false
	case r.Refused():
		l.o.Logger.Debug("a decision was out of date; planning again", "command", c.Kind(), "why", r.Message)
		return false
	}
	return true
}

// samplers holds one sampler per sweep, to choose the values of the trials that one plan starts.
// The values are part of the Assign, so a trial gets them exactly once regardless of the leader,
// and as late as possible, when most is known about the other trials.
type samplers map[uint64]*search.Sampler

// point returns the values for an experiment, or nil unless it is a trial that has no values yet.
func (s samplers) point(v fsm.View, experiment uint64) fsm.Point {
	e := v.Experiment(experiment)
	b := v.Batch(e.Batch)
	if b.Spec.Chosen(e.Ordinal) {
		return nil
	}
	if s[b.ID] == nil {
		s[b.ID] = search.NewSampler(v, b)
	}
	return s[b.ID].Next(e.Ordinal)
}

// A large cluster limits the number of attempts that are starting concurrently. Each start creates
// work for the leader and every replica, and a leader with a backlog of a hundred starts misses its
// heartbeats. A start takes about 30 ms, so the limit allows hundreds per second.
const (
	mostStarting = 12
	// slowStart is the age at which an attempt stops counting toward the limit. It is then fetching
	// code or a checkpoint, which puts no load on the leader.
	slowStart = time.Second
)

// mayAssign returns how many of the wanted assignments may be made now.
func mayAssign(v fsm.View, now time.Time, wanted int) int {
	nodes := 0
	for range v.Nodes() {
		nodes++
	}
	if wanted == 0 || nodes <= mostStarting {
		return wanted
	}
	room := mostStarting
	for p := range v.OpenParts() {
		if a := p.Attempt; !p.Ordinary && a.State == fsm.AttemptAssigned && a.Node == p.Node && now.Sub(a.AssignedAt) < slowStart {
			room--
		}
	}
	return min(wanted, max(0, room))
}
