package trainings

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// Training is one training, over all attempts.
type Training struct {
	// Run has its history, or is nil if it has no values. With one training, it reads the whole
	// run.
	Run *metrics.Run
	// Tests are the programs that have only evaluated it.
	Tests []*Training

	state      fsm.TrainingState
	executions []*execution
	attempts   []*Attempt // parallel to executions
}

// Name returns the name of its program.
func (t *Training) Name() string { return t.last().name() }

func (t *Training) last() *execution { return t.executions[len(t.executions)-1] }

// label returns what its program calls it, or zero. A heading is more certain among several passes.
func (t *Training) label() spec.Parameter {
	i := slices.IndexFunc(t.executions, func(x *execution) bool { return x.pass > 0 && x.label.Key != "" })
	return t.executions[max(0, i)].label
}

func (t *Training) trains() bool {
	return slices.ContainsFunc(t.executions, func(x *execution) bool { return x.trains })
}

// Scope returns the times and the files of its processes.
func (t *Training) Scope() (scope runs.Scope) {
	for i, x := range t.executions {
		since := max(x.selection.Since, t.attempts[i].Began-1)
		until := cmp.Or(x.selection.Until, t.attempts[i].Ended, metrics.Seconds(time.Now()))
		scope = append(scope, runs.Period{From: metrics.Time(since), To: metrics.Time(until), Parallel: x.isParallel, Files: x.written})
	}
	return scope
}

// extend adds the next execution of a training.
func (t *Training) extend(x *execution, a *Attempt) {
	// A program may skip or only test what is there, whether or not that is complete.
	onlyTests := t.trains() && !x.trains
	t.executions, t.attempts = append(t.executions, x), append(t.attempts, a)
	isIncomplete := !x.Loaded && t.isBeforeEnd()
	switch {
	case onlyTests && (t.state == fsm.TrainingFinished || isIncomplete):
	case x.isStopped && x.state == fsm.TrainingFinished && t.isBeforeEnd():
		t.state = fsm.TrainingCutOff // it has handled the signal
	default:
		t.state = x.state
	}
}

// epochsLeft returns how many of its announced epochs a training has not begun, if it has announced
// any.
func (t *Training) epochsLeft() (left float64, known bool) {
	for _, x := range slices.Backward(t.executions) {
		if !x.hasValues {
			continue
		}
		if left, known = x.run.EpochsLeft(); known || x.trains {
			return left, known
		}
	}
	return 0, false
}

func (t *Training) isAtEnd() bool {
	left, known := t.epochsLeft()
	return known && left <= 0
}

func (t *Training) isBeforeEnd() bool {
	left, known := t.epochsLeft()
	return known && left > 0
}

// link sets the Run of a training, to which each execution passes on its history.
func (t *Training) link(ctx context.Context) error {
	var earlier *execution
	var tag string
	for i, x := range t.executions {
		if x.isUnreadable() && x.trains {
			t.Run = nil
		}
		if !x.hasValues {
			continue
		}
		run, err := x.own(ctx)
		a := t.attempts[i]
		when := a.Attempt
		start := history.Start{Known: history.StartedOver}
		when.Began = max(when.Began, x.selection.Since)
		when.Ended = cmp.Or(x.selection.Until, when.Ended)
		if t.Run != nil {
			start = x.startAfter(earlier, a)
		}
		run.Describe(when, start)
		if has, _ := run.PastTag(); err == nil && t.Run != nil && has != tag {
			err = run.Continue(t.Run, tag, false)
		}
		if err != nil {
			return fmt.Errorf("join a training: %w", err)
		}
		t.Run = run
		earlier = x
		tag = fmt.Sprint(a.Number, x.key, x.selection.Output, a.Rules)
	}
	return nil
}

// own returns a Run that has only the execution, unlike the one that reads the whole attempt.
func (x *execution) own(ctx context.Context) (*metrics.Run, error) {
	r := x.reader
	if x.run != r.whole {
		return x.run, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.err = nil
	run := r.read(ctx, x.key, x.selection)
	return run, r.err
}

// startAfter describes how an execution of an attempt relates to an earlier one of its training.
func (x *execution) startAfter(earlier *execution, a *Attempt) history.Start {
	start := history.Start{Saved: min(a.Saved, earlier.end())}
	if x.reader == earlier.reader {
		start.Saved = earlier.Ended
	}
	start.Offered = start.Saved >= earlier.Began
	switch {
	case !x.trains && earlier.trains:
		start.Known = history.Continued
	case x.trains && !x.Stepped && !x.hasPositions(): // only its values can tell
	case !x.Loaded: // positions that go on overrule this
		start.Known = history.StartedOver
	}
	return start
}
