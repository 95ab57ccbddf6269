package trainings

import (
	"context"
	"errors"
	"path"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/fsm"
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

	// failures are the other programs that have failed unexpectedly, or whose values are missing.
	failures []*execution
	attempts []*Attempt
	omitted  bool
	removed  string // of the last attempt
	whole    *metrics.Run
}

// HasSeveral reports whether there is more than one training.
func (s *Set) HasSeveral() bool { return len(s.List) > 1 }

// IsSimple reports whether an attempt has a single program, whose exit code is the run's, and whose
// history shows all that earlier attempts have lost.
func (a *Attempt) IsSimple() bool {
	isLaunched := func(x *execution) bool { return (x.Parent != "" && x.World == 0) || x.authors != nil }
	needsEarlier := func(x *execution) bool {
		mayLoop := isLaunched(x) || x.finalSeeds() != nil
		mayBuffer := !x.isMeasured && (x.Began == 0 || x.log() != "")
		h, _ := a.reader.whole.History() // Metrics reports the error
		lacksPast := len(h.Attempts) == 1 && x.beginsLate()
		return mayLoop || mayBuffer || lacksPast
	}
	return !a.Script && len(a.executions) <= 1 && !slices.ContainsFunc(a.executions, needsEarlier)
}

// Join returns the trainings of some attempts, of which each may continue those before it.
func Join(ctx context.Context, attempts []*Attempt) *Set {
	last := attempts[len(attempts)-1]
	s := &Set{attempts: attempts, whole: last.reader.whole, removed: last.removed}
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
	s.failures = append(s.failures, s.unaccounted()...)
	if len(s.List) > fsm.MaxTrainings {
		s.List = s.List[:fsm.MaxTrainings]
		s.omitted = true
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
		s.Current = own[len(own)-1]
		s.Skips = !slices.Contains(own, s.List[0])
	}
	return s
}

// showsTraining reports whether an execution is a training or an evaluation by itself.
func (x *execution) showsTraining() bool {
	isProbe := x.Inline || (x.Expected && !x.Scores)
	hasMixedScores := x.isMixed && x.Scores
	return x.hasValues || (x.trains && !isProbe) || hasMixedScores
}

// add adds the executions of an attempt, and returns their trainings. trained holds the executions
// of all attempts that show a training.
func (s *Set) add(a *Attempt, trained []*execution) (own []*Training) {
	// A failure stands until its command runs again.
	s.failures = filter(s.failures, func(x *execution) bool {
		return !x.isStopped && !a.commands[x.identity()]
	})
	var earlier []*execution
	for _, t := range s.List {
		earlier = append(earlier, t.executions...)
	}
	for i, x := range a.executions {
		t := s.continuedBy(x, a)
		switch {
		case x.quotesOneOf(earlier, a):
			if x.suspect != nil {
				s.failures = append(s.failures, x.suspect)
			}
			continue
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
		t.extend(x, a)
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
	hasFailedAlone := x.state == fsm.TrainingFailed && x.Parent == ""
	return hasFailedAlone && (!x.Expected || (isAll && isScript))
}
