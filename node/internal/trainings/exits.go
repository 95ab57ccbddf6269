package trainings

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"syscall"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/executor/programs"
)

// This file keeps what the supervisor has seen of the programs.

// exit is the supervisor's record of a program.
type exit programs.Record

// command is equal for the invocations of a program with the same arguments.
func (e *exit) command() string { return fmt.Sprint(e.Name, " ", e.Digest) }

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
	l.exits = slices.DeleteFunc(l.exits, func(o *exit) bool { return o.Running && o.ID == e.ID })
	if e.Name == "" {
		return
	}
	if e.Running {
		e.Ended = math.Inf(1)
		e.Code = 128 + int(syscall.SIGTERM)
		e.Signal = int(syscall.SIGTERM)
		for file, span := range e.Output {
			e.Output[file] = programs.Span{From: span.From, Seen: metrics.NoEnd, To: metrics.NoEnd}
		}
	}
	if l.exits = append(l.exits, e); len(l.exits) > maxProcesses {
		shortest := slices.MinFunc(l.exits, func(a, b *exit) int { return cmp.Compare(a.duration(), b.duration()) })
		l.exits = slices.DeleteFunc(l.exits, func(o *exit) bool { return o == shortest })
	}
}

// settleExits lets the running programs end at a time, as if their attempt had been stopped then.
func (l *processList) settleExits(at float64, isCompleted bool) {
	for _, e := range l.exits {
		if e.Running {
			e.Ended = max(at, e.Began)
		}
		if !l.hasHooks(e) {
			continue
		}
		e.Code, e.Signal = 0, 0 // the hooks report its failure
		// They cannot say where the output of a killed program ends, if its script prints more.
		isFollowed := !e.Running && !e.Main && (isCompleted || e.Ended < at-stopTime)
		if p := l.byID[e.ID]; p.Ended == 0 && p.Sizes == nil && isFollowed {
			p.Sizes = map[string]int64{}
			isExact := func(s stream) bool { return s.File == runs.Output && s.From >= 0 }
			if span, reaches := e.Output[runs.Output]; reaches && slices.ContainsFunc(p.Streams, isExact) {
				p.Sizes[runs.Output] = span.To
			}
		}
	}
}

func (l *processList) hasHooks(e *exit) bool {
	p := l.byID[e.ID]
	return p != nil && !p.Replaced
}

// isServer reports whether a program was dismissed after another had worked beside it.
func (l *processList) isServer(e *exit) bool {
	return e.wasDismissed() && slices.ContainsFunc(l.exits, func(o *exit) bool {
		return !o.Main && !o.wasDismissed() && o.overlaps(e) && e.hasServed(o) && o.duration() > max(0.05, e.duration()/100)
	})
}

// isParallel reports whether a program has also run with other arguments at the same time.
func (l *processList) isParallel(e *exit) bool {
	return slices.ContainsFunc(l.exits, func(o *exit) bool { return o.Name == e.Name && o.Digest != e.Digest && o.overlaps(e) })
}

// majorPrograms returns the names of the programs that have taken much of the attempt's time.
func (l *processList) majorPrograms() map[string]bool {
	total := map[string]float64{}
	least := 0.1 // seconds
	for _, e := range l.exits {
		if !e.Main && !l.isServer(e) {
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

// besideFailures returns the invocations of major programs that another has followed, if one of the
// two has failed.
func (l *processList) besideFailures() (list []*exit) {
	major := l.majorPrograms()
	previous := map[string]*exit{}
	for _, e := range l.exits {
		before := previous[e.Name]
		follows := before != nil && major[e.Name] && !before.overlaps(e)
		if follows && (before.hasFailed() || (e.hasFailed() && !e.Running)) {
			list = append(list, before)
		}
		previous[e.Name] = e
	}
	return list
}
