package trainings

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"syscall"

	"github.com/deveronica/cvlab/executor/programs"
	"github.com/deveronica/cvlab/fsm"
)

// This file relates the exits that the supervisor has seen to the trainings without the hooks.

// exit is the supervisor's record of a program.
type exit programs.Record

func (e *exit) duration() float64 { return e.Ended - e.Began }

func (e *exit) hasFailed() bool { return e.Code > 0 }

func (e *exit) overlaps(o *exit) bool { return e.Began < o.Ended && o.Began < e.Ended }

// wasDismissed reports whether a program has ended as servers, monitors and workers usually do.
func (e *exit) wasDismissed() bool {
	usual := []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGPIPE}
	return slices.Contains(usual, syscall.Signal(e.Code-128))
}

func (e *exit) hasCrashed() bool { return e.hasFailed() && !e.wasDismissed() }

// hasServed reports whether a program seems to have been stopped because another had finished.
func (e *exit) hasServed(o *exit) bool {
	if o.Piped { // a filter finishes whatever becomes of its source
		return e.Signal == int(syscall.SIGPIPE)
	}
	isKilledAtOnce := e.Signal == int(syscall.SIGKILL) && e.Ended < o.Ended+1
	return e.Ended >= o.Ended && (e.wasDismissed() || isKilledAtOnce)
}

// addExit adds a record, and drops the shortest if there are too many.
func (l *processList) addExit(e *exit) {
	if p := l.byID[e.ID]; p != nil && !p.Replaced {
		e.Code, e.Signal = 0, 0 // the hooks report it
	}
	if l.exits = append(l.exits, e); len(l.exits) > maxProcesses {
		shortest := slices.MinFunc(l.exits, func(a, b *exit) int { return cmp.Compare(a.duration(), b.duration()) })
		l.exits = slices.DeleteFunc(l.exits, func(o *exit) bool { return o == shortest })
	}
}

// majorPrograms returns the names of the programs that have taken much of the attempt's time.
func (l *processList) majorPrograms() map[string]bool {
	total, least := map[string]float64{}, 0.1 // seconds
	for _, e := range l.exits {
		if !e.Main && !e.wasDismissed() {
			total[e.Name] += e.duration()
			least = max(least, total[e.Name]/4)
		}
	}
	major := map[string]bool{}
	for name, seconds := range total {
		major[name] = seconds >= least
	}
	return major
}

// attribution is what applyExits has found so far.
type attribution struct {
	major     map[string]bool // as the result of majorPrograms
	claimed   map[*exit]bool  // the exits that belong to a training
	trainings map[string]int  // by program
	isPartial bool            // no program accounts for some training
}

// applyExits sets how the trainings without the hooks have ended, and returns the other failures.
func (r *Reader) applyExits(ctx context.Context, l *layout, all []*execution) []*execution {
	if !slices.ContainsFunc(r.processes.exits, func(e *exit) bool { return !e.Main }) {
		return nil
	}
	a := attribution{major: r.processes.majorPrograms(), claimed: map[*exit]bool{}, trainings: map[string]int{}}
	// The failure of a program is that of its last pass.
	for _, x := range slices.Backward(filter(all, func(x *execution) bool { return x.hasValues })) {
		hasHooks := x.activity() > silent
		if hasHooks && !slices.ContainsFunc(r.processes.exits, (*exit).hasCrashed) {
			continue
		}
		authors := r.printersOf(ctx, l, x, a.major)
		if hasHooks {
			// It may have been read with the output of the programs before and after it.
			for _, e := range authors {
				if e.hasCrashed() && !e.overlaps(&exit{Began: x.Began, Ended: x.end()}) {
					x.suspect, a.claimed[e] = r.executionOf(e), true
				}
			}
			continue
		}
		if len(authors) == 0 {
			authors = r.writersOf(x)
		}
		a.isPartial = a.isPartial || len(authors) == 0
		latest := latestOf(authors)
		r.conclude(x, filter(latest, func(e *exit) bool { return !a.claimed[e] || !e.hasFailed() }))
		var sum uint
		for _, e := range latest {
			a.claimed[e] = true
			a.trainings[e.Name]++
			sum += uint(e.Digest)
		}
		if len(latest) > 0 && x.Began == 0 { // by this, the next attempt finds the training
			x.Digest = fmt.Sprint(sum)
		}
		if x.mixes(authors) {
			x.isMerged = true
			continue
		}
		for _, e := range authors { // the later ones have resumed it
			a.claimed[e] = true
		}
	}
	isEmpty := !slices.ContainsFunc(all, func(x *execution) bool { return x.hasValues || x.Error != "" })
	return r.unclaimedFailures(a, isEmpty)
}

// unclaimedFailures returns the failed programs that seem to be trainings, although no values are
// known to be theirs. isEmpty says that the attempt has neither values nor another error.
func (r *Reader) unclaimedFailures(a attribution, isEmpty bool) (list []*execution) {
	exits := r.processes.exits
	for _, e := range filter(exits, func(e *exit) bool { return e.hasCrashed() && !a.claimed[e] }) {
		later := filter(exits, func(o *exit) bool { return o.Began >= e.Ended })
		// As in "train --batch 512 || train --batch 256".
		fallsBack := a.trainings[e.Name] == 1 && slices.ContainsFunc(later, func(o *exit) bool {
			return o.Name == e.Name && o.Code == 0 && o.duration() > 10*e.duration()
		})
		isAll := isEmpty && len(later) == 0 && e.duration() > 1
		// Probes hardly compute, and helpers run beside what they help.
		isHelper := slices.ContainsFunc(exits, func(o *exit) bool { return o.Code == 0 && o.CPU > 1 && o.Name != e.Name && o.overlaps(e) })
		isStage := r.status.Script && e.CPU > 1 && !isHelper
		mayTrain := a.trainings[e.Name] > 0 || (a.major[e.Name] && (a.isPartial || isAll || isStage))
		if x := r.executionOf(e); mayTrain && !fallsBack && !x.isStopped {
			list = append(list, x)
		}
	}
	return list
}

// conclude sets the state of an execution if its authors agree, and otherwise a doubt.
func (r *Reader) conclude(x *execution, authors []*exit) {
	finished := filter(authors, func(e *exit) bool { return e.Code == 0 })
	failed := filter(authors, func(e *exit) bool { return e.hasFailed() && !slices.ContainsFunc(finished, e.hasServed) })
	crashed := filter(failed, (*exit).hasCrashed)
	switch {
	case len(authors) == 0, x.state == fsm.TrainingRunning:
	case x.state == fsm.TrainingCutOff: // assumed of the last training in each file
		if len(finished) == len(authors) && r.hasEndedInTime(x, finished[len(finished)-1]) {
			x.state, x.isStopped, x.ending = fsm.TrainingFinished, false, endSeen
		}
	case len(crashed) > 0 && len(finished) == 0 && x.trains: // only a curve has a known place
		end := r.executionOf(crashed[0])
		x.state, x.Code = end.state, end.Code
	case len(failed) > 0:
		x.suspect = r.executionOf(append(crashed, failed...)[0])
	case len(finished) == len(authors):
		x.ending = endSeen
	case slices.ContainsFunc(authors, func(e *exit) bool { return e.Code == programs.Unknown }):
		x.ending = endUnknown
	}
}

// hasEndedInTime reports whether a program has printed the last epoch of an execution, and has
// exited before the attempt was stopped.
func (r *Reader) hasEndedInTime(x *execution, e *exit) bool {
	s, passes := x.selection.Output, printedPasses(x.run)
	return len(passes) > 0 && e.Output[s.File].To >= s.From+passes[len(passes)-1].End && !r.executionOf(e).isStopped
}

func (r *Reader) executionOf(e *exit) *execution {
	p := process{Program: e.Name, Began: e.Began, Ended: e.Ended, Killed: e.Signal != 0}
	if !p.Killed {
		p.Code = e.Code
	}
	x := r.newExecution(&p)
	isNext := func(o *exit) bool { return o.Name == e.Name && o.Began >= e.Ended }
	x.isStopped = x.isStopped && !slices.ContainsFunc(r.processes.exits, isNext)
	return x
}
