package trainings

import (
	"cmp"
	"slices"
	"syscall"

	"github.com/deveronica/cvlab/fsm"
)

// This file finds the programs without the hooks that no training accounts for.

// invocation is one start of a program without the hooks. Its Digest is its exit's command.
type invocation struct {
	*execution
	seconds float64
	isMajor bool
	// isAuthor is set if it belongs to a training, and mayBeAuthor if some training has no author.
	isAuthor, mayBeAuthor bool
	// isExcused is set if it still runs, or has ended as helpers do.
	isExcused bool
	// fallsBack is set if it may be the first half of "train --batch 512 || train --batch 256".
	fallsBack bool
	// isMajorCrash is set if it deserves a warning, whether or not its program is known to train.
	isMajorCrash bool
}

// attribution is what applyExits has found.
type attribution struct {
	major     map[string]bool // as the result of majorPrograms
	claimed   map[*exit]bool  // the exits that belong to a training
	isPartial bool            // no program accounts for some training
	isEmpty   bool            // the attempt has neither values nor another error
}

func (r *Reader) invocationOf(e *exit, a attribution) invocation {
	v := invocation{execution: r.executionOf(e), seconds: e.duration(), isMajor: a.major[e.Name], isAuthor: a.claimed[e]}
	v.mayBeAuthor = v.isMajor && a.isPartial && !r.processes.isParallel(e)
	if !e.hasFailed() || v.isStopped {
		return v
	}
	exits := r.processes.exits
	isAlive := e.Running && r.status.Class == ""
	v.isExcused = isAlive || r.processes.isServer(e) || e.Signal == int(syscall.SIGPIPE)

	later := filter(exits, func(o *exit) bool { return o.Began >= e.Ended })
	followsSuccess := slices.ContainsFunc(exits, func(o *exit) bool {
		return o.Name == e.Name && o.Code == 0 && o.Ended <= e.Began && o.duration() > e.duration()
	})
	v.fallsBack = !followsSuccess && slices.ContainsFunc(later, func(o *exit) bool {
		hasRun := o.Code == 0 || o.wasDismissed()
		return o.Name == e.Name && hasRun && (o.Digest == e.Digest || o.duration() > 10*e.duration())
	})

	runsLong := slices.ContainsFunc(exits, func(o *exit) bool { return o.Name == e.Name && o.duration() > 1 })
	isAll := a.isEmpty && len(later) == 0 && runsLong
	// Probes hardly compute, and helpers run beside what they help.
	isHelper := slices.ContainsFunc(exits, func(o *exit) bool { return o.Code == 0 && o.CPU > 1 && o.Name != e.Name && o.overlaps(e) })
	isStage := r.status.Script && e.CPU > 1 && !isHelper
	v.isMajorCrash = v.isMajor && e.hasCrashed() && (isAll || isStage)
	return v
}

func (v invocation) isRepeatedBy(o invocation) bool {
	skipsWork := v.state == fsm.TrainingFinished && 2*o.seconds < v.seconds
	return o.Digest == v.Digest && !skipsWork
}

// hasInvoked reports whether an attempt has run all the commands.
func (a *Attempt) hasInvoked(commands []string) bool {
	return !slices.ContainsFunc(commands, func(command string) bool {
		return !slices.ContainsFunc(a.invocations, func(v invocation) bool { return v.Digest == command })
	})
}

// unclaimed returns the invocations without a training that no later attempt has repeated.
func unclaimed(attempts []*Attempt) (list []invocation) {
	for _, a := range attempts {
		list = filter(list, func(v invocation) bool { return !slices.ContainsFunc(a.invocations, v.isRepeatedBy) })
		list = append(list, filter(a.invocations, func(v invocation) bool { return !v.isAuthor && !v.isExcused })...)
	}
	return list
}

// unaccounted returns those of them that seem to be trainings.
func (s *Set) unaccounted() (list []*execution) {
	shortest := map[string]float64{} // the seconds of each program's shortest training
	hasValues := map[string]bool{}   // by command
	for _, a := range s.attempts {
		for _, v := range filter(a.invocations, func(v invocation) bool { return v.isAuthor || v.mayBeAuthor }) {
			shortest[v.Program] = min(cmp.Or(shortest[v.Program], v.seconds), v.seconds)
			hasValues[v.Digest] = hasValues[v.Digest] || v.isAuthor
		}
	}
	last := s.attempts[len(s.attempts)-1]
	for _, v := range unclaimed(s.attempts) {
		seconds, trains := shortest[v.Program]
		// Until the end, the last attempt may still repeat it.
		isMissing := !hasValues[v.Digest] && last.Class == fsm.ClassCompleted
		var counts bool
		switch v.state {
		case fsm.TrainingFinished:
			mayBeListed := (v.mayBeAuthor && v.reader == last.reader) || s.HasDoubtfulValues()
			counts = isMissing && trains && 2*v.seconds > seconds && !mayBeListed
		case fsm.TrainingCutOff:
			counts = isMissing && (trains || (v.isMajor && len(s.List) == 0))
		default:
			counts = (trains || v.isMajorCrash) && (!v.fallsBack || len(s.List) != 1)
		}
		if counts {
			list = append(list, v.execution)
		}
	}
	return list
}
