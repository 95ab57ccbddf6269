package trainings

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/metrics"
	"github.com/deveronica/cvlab/cluster/metrics/history"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// Set holds the trainings of a run, in order.
type Set struct {
	List []*Training
	// Current is the training that the last attempt has worked on last, or nil.
	Current *Training
	// Skips is set if that attempt has not begun with the run's first training.
	Skips bool
	// Missing says why some trainings or their values could not be read, or is nil.
	Missing error

	// failures are the other programs that have failed, unless a script has expected that.
	failures []*execution
	omitted  bool
	whole    *metrics.Run
}

// Training is one training, over all attempts.
type Training struct {
	// Run has its history, or is nil if it has no values. With one training, it reads the whole run.
	Run *metrics.Run
	// Tests are the programs that have only evaluated it.
	Tests []*Training

	state      fsm.TrainingState
	executions []*execution
	attempts   []*Attempt // parallel to executions
}

// HasSeveral reports whether there is more than one training.
func (s *Set) HasSeveral() bool { return len(s.List) > 1 }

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

// IsSimple reports whether an attempt has a single program, whose exit code is the run's.
func (a *Attempt) IsSimple() bool {
	isLaunched := func(x *execution) bool { return x.Parent != "" && x.World == 0 }
	return !a.Script && len(a.executions) <= 1 && !slices.ContainsFunc(a.executions, isLaunched)
}

// Join returns the trainings of some attempts, of which each may continue those before it.
func Join(ctx context.Context, attempts []*Attempt) *Set {
	s := &Set{whole: attempts[len(attempts)-1].reader.whole}
	var trained []*execution
	for _, a := range attempts {
		trained = append(trained, filter(a.executions, (*execution).showsTraining)...)
		s.omitted = s.omitted || a.omitted
	}
	var own []*Training
	for _, a := range attempts {
		own = s.add(a, trained)
	}
	s.attachTests()
	if len(s.List) > fsm.MaxTrainings {
		s.List, s.omitted = s.List[:fsm.MaxTrainings], true
	}
	for _, t := range s.List {
		// A script that starts its only training again has several of its executions in one output.
		startsAgain := len(slices.Compact(slices.Clone(t.attempts))) < len(t.attempts)
		if len(s.List) == 1 && !startsAgain && !t.last().isMixed {
			t.Run = s.whole
			t.Tests = filter(t.Tests, func(test *Training) bool { return test.last().log()+t.last().log() != "" })
		} else {
			s.Missing = errors.Join(s.Missing, t.link(ctx))
		}
		for _, test := range t.Tests {
			s.Missing = errors.Join(s.Missing, test.link(ctx))
		}
	}
	if own = filter(own, func(t *Training) bool { return slices.Contains(s.List, t) }); len(own) > 0 {
		s.Current, s.Skips = own[len(own)-1], !slices.Contains(own, s.List[0])
	}
	return s
}

// showsTraining reports whether an execution is a training or an evaluation by itself.
func (x *execution) showsTraining() bool {
	isProbe := x.Inline || (x.Expected && !x.Scores)
	return x.hasValues || (x.trains && !isProbe) || (x.isMixed && x.Scores)
}

// add adds the executions of an attempt, and returns their trainings. trained holds the executions
// of all attempts that show a training.
func (s *Set) add(a *Attempt, trained []*execution) (own []*Training) {
	s.failures = nil
	for i, x := range a.executions {
		t := s.continuedBy(x, a)
		switch {
		case x.showsTraining(), x.repeatsOneOf(trained):
		case a.Script && x.isUnexpectedFailure(len(trained) == 0 && i == len(a.executions)-1):
			s.failures = append(s.failures, x)
			continue
		case t != nil && x.state == fsm.TrainingFinished && (x.Loaded || t.isAtEnd()):
			t.state = x.state // it had nothing left to do
			continue
		default:
			continue
		}
		if t == nil {
			t = new(Training)
			s.List = append(s.List, t)
		}
		// A program may skip or only test what is there, whether or not that is complete.
		if staysAsItIs := t.trains() && !x.trains && (t.state == fsm.TrainingFinished || (!x.Loaded && t.isBeforeEnd())); !staysAsItIs {
			t.state = x.state
		}
		t.executions, t.attempts = append(t.executions, x), append(t.attempts, a)
		if x.isStopped && t.state == fsm.TrainingFinished && x.trains && t.isBeforeEnd() {
			t.state = fsm.TrainingCutOff // it has handled the signal
		}
		own = append(own, t)
	}
	return own
}

// repeatsOneOf reports whether an execution without values is a training, because its program is.
func (x *execution) repeatsOneOf(trained []*execution) bool {
	siblings := filter(trained, func(o *execution) bool { return o.Program == x.Program && !o.Inline })
	if len(siblings) == 0 {
		return false
	}
	// As in "train --batch 512 || train --batch 256".
	if fallsBack := x.Expected && len(siblings) == 1; fallsBack && !slices.Contains(differences(x, siblings[0]), seedRole) {
		return false
	}
	return x.state.Unfinished() || x.isUnreadable()
}

// isUnexpectedFailure reports whether a program that is no training deserves a warning. isAll says
// that nothing has trained before it, and nothing has run after it.
func (x *execution) isUnexpectedFailure(isAll bool) bool {
	isScript := !x.Inline && x.Parent == ""
	if x.state == fsm.TrainingKilled { // scripts kill their servers and monitors
		return isAll && isScript && path.Ext(x.Place) == ".py"
	}
	return x.state == fsm.TrainingFailed && x.Parent == "" && (!x.Expected || (isAll && isScript))
}

// epochsLeft returns how many of its announced epochs a training has not begun, if it has announced any.
func (t *Training) epochsLeft() (left float64, known bool) {
	for _, x := range slices.Backward(t.executions) {
		if x.trains && x.run != nil {
			return x.run.EpochsLeft()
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

// attachTests moves the evaluations to the trainings that they follow, if a program evaluates each
// training once. Otherwise they may be of anything, and stay by themselves.
func (s *Set) attachTests() {
	trainings := filter(s.List, (*Training).trains)
	if len(trainings) == 0 {
		return
	}
	owners, tests := map[string][]*Training{}, map[string][]*Training{}
	owner := trainings[0]
	for _, t := range s.List {
		hasFailedToTrain := t.Name() == owner.Name() && t.state.Unfinished()
		if t.trains() || hasFailedToTrain {
			owner = t
			continue
		}
		owners[t.Name()] = append(owners[t.Name()], owner)
		tests[t.Name()] = append(tests[t.Name()], t)
	}
	order := slices.Clone(s.List)
	s.List = filter(order, func(t *Training) bool {
		list := owners[t.Name()]
		i := slices.Index(tests[t.Name()], t)
		if i < 0 || len(slices.Compact(slices.Clone(list))) < len(list) {
			return true
		}
		summarizesAll := len(list) == 1 && list[i] != trainings[0]
		comesFirst := slices.Index(order, tests[t.Name()][0]) < slices.Index(order, trainings[0])
		if len(trainings) > 1 && (summarizesAll || comesFirst || list[i].last().isParallel) {
			return true
		}
		if t.state == fsm.TrainingFailed || (t.state == fsm.TrainingKilled && !t.last().isParallel) {
			s.failures = append(s.failures, t.last())
		} else if t.last().hasValues {
			list[i].Tests = append(list[i].Tests, t)
		}
		return false
	})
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
		when, start := a.Attempt, history.Start{Known: history.StartedOver}
		when.Began, when.Ended = max(when.Began, x.selection.Since), cmp.Or(x.selection.Until, when.Ended)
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
		t.Run, earlier = run, x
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
	case !x.Loaded: // positions that go on overrule this
		start.Known = history.StartedOver
	}
	return start
}
