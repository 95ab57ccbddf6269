package trainings

import (
	"context"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/programs"
	"github.com/deveronica/cvlab/fsm"
)

// This file decides from the exits of their authors how the trainings without the hooks have ended.

// applyExits sets those endings, and returns the attempt's invocations.
func (r *Reader) applyExits(ctx context.Context, l *layout, all []*execution) (list []invocation) {
	if !slices.ContainsFunc(r.processes.exits, func(e *exit) bool { return !e.Main }) {
		return nil
	}
	a := attribution{major: r.processes.majorPrograms(), claimed: map[*exit]bool{}}
	a.isEmpty = !slices.ContainsFunc(all, func(x *execution) bool { return x.hasValues || x.Error != "" })
	var unobserved []*execution
	var lastStep float64
	for _, x := range filter(all, func(x *execution) bool { return x.hasValues }) {
		if x.activity() == silent {
			unobserved = append(unobserved, x)
			lastStep = max(lastStep, x.lastStep())
		} else if e := r.crashedNeighbor(ctx, l, x, a.major); e != nil {
			x.suspect = r.executionOf(e)
			a.claimed[e] = true
		}
	}
	// The failure of a program is that of its last pass.
	for i, authors := range slices.Backward(r.authorsOf(ctx, l, unobserved, a.major)) {
		x := unobserved[i]
		endsHere := func(e *exit) bool { return !a.claimed[e] || !e.hasFailed() }
		r.conclude(x, filter(latestOf(authors), endsHere), x.lastStep() < lastStep)
		a.claim(x, authors)
	}
	for _, e := range r.processes.exits {
		if !e.Main && !r.processes.hasHooks(e) {
			list = append(list, r.invocationOf(e, a))
		}
	}
	return list
}

// claim records the authors for which an execution accounts: the latest, and those they resume.
func (a *attribution) claim(x *execution, authors []*exit) {
	latest := latestOf(authors)
	mixes := x.mixes(authors)
	x.authors = x.reader.processes.commandsOf(authors)
	x.isMerged = x.isMerged || mixes
	x.hasDirectAuthor = slices.ContainsFunc(authors, func(e *exit) bool {
		span := e.Output[runs.Output]
		if isMonitor := e.wasDismissed() && e.duration() < 1; isMonitor && span.Seen == span.From {
			return false
		}
		return x.reader.printsDirectly(e) || (span.Seen > span.From && !e.wasDismissed()) || x.state != fsm.TrainingFinished
	})
	a.isPartial = a.isPartial || len(authors) == 0 || (x.hasGuessedAuthor && x.pass == 0)
	// Behind a buffer, the end of one training is printed while the next one runs.
	isResumed := func(e *exit) bool {
		resumes := func(o *exit) bool { return o.Name == e.Name && (o.Digest == e.Digest || !a.claimed[o]) }
		return !mixes && slices.ContainsFunc(latest, resumes)
	}
	for _, e := range append(filter(authors, isResumed), latest...) {
		a.claimed[e] = true
	}
}

// crashedNeighbor returns a program that has crashed before or after an execution with the hooks,
// and whose output has been read with it, or nil.
func (r *Reader) crashedNeighbor(ctx context.Context, l *layout, x *execution, major map[string]bool) *exit {
	if slices.ContainsFunc(r.processes.exits, (*exit).hasCrashed) {
		for _, e := range r.printersOf(ctx, l, x, major) {
			if e.hasCrashed() && !e.overlaps(&exit{Began: x.Began, Ended: x.end()}) {
				return e
			}
		}
	}
	return nil
}

// conclude sets the state of an execution if its authors agree, and otherwise a doubt. isShort says
// that another curve is longer, which confirms a failure.
func (r *Reader) conclude(x *execution, authors []*exit, isShort bool) {
	if r.status.Class == "" {
		authors = filter(authors, func(e *exit) bool { return !e.Running })
	}
	if len(authors) == 0 || x.state == fsm.TrainingRunning || (x.state == fsm.TrainingCutOff && x.Began > 0) {
		return
	}
	finished := filter(authors, func(e *exit) bool { return e.Code == 0 })
	if x.state == fsm.TrainingCutOff { // assumed of the last training in each file
		stopped := filter(authors, func(e *exit) bool { return e.Code == programs.Unknown || r.executionOf(e).isStopped })
		// What has outlived a finished author is either a monitor, or the training beside a helper.
		hasFinishedBefore := slices.ContainsFunc(finished, func(e *exit) bool {
			return !slices.ContainsFunc(stopped, func(o *exit) bool { return o.Name == e.Name })
		})
		if len(stopped) > 0 && !hasFinishedBefore {
			return
		}
		x.state = fsm.TrainingFinished
		x.isStopped = false
		if len(stopped) > 0 {
			x.suspect = r.executionOf(stopped[0])
			x.suspect.state = fsm.TrainingCutOff
			return
		}
	}
	failed := filter(authors, func(e *exit) bool { return e.hasFailed() && !slices.ContainsFunc(finished, e.hasServed) })
	crashed := filter(failed, (*exit).hasCrashed)
	hasKnownPlace := x.trains || (isShort && x.log() != "")
	isCertain := isShort || (len(crashed) > 0 && !x.hasGuessedAuthor)
	switch failed = append(crashed, failed...); {
	case len(failed) > 0 && len(finished) == 0 && hasKnownPlace && isCertain:
		end := r.executionOf(failed[0])
		x.state = end.state
		x.Code = end.Code
	case len(failed) > 0:
		x.suspect = r.executionOf(failed[0])
	case len(finished) == len(authors):
		x.ending = endSeen
	case slices.ContainsFunc(authors, func(e *exit) bool { return e.Code == programs.Unknown }):
		x.ending = endUnknown
	}
}

func (r *Reader) executionOf(e *exit) *execution {
	p := process{Program: e.Name, Digest: e.command(), Began: e.Began, Ended: e.Ended, Killed: e.Signal != 0}
	if !p.Killed {
		p.Code = max(0, e.Code)
	}
	x := r.newExecution(&p)
	isNext := func(o *exit) bool { return o != e && o.Name == e.Name && o.Began >= e.Ended }
	x.isStopped = x.isStopped && !slices.ContainsFunc(r.processes.exits, isNext)
	return x
}
