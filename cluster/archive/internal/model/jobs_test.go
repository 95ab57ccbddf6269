//go:build full

package model

import (
	"maps"
	"os"
	"path/filepath"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// work advances a random experiment: it starts an attempt, or lets one write or end.
func (l *lab) work() {
	e := pick(l, filter(l.experiments, func(e *experiment) bool { return !e.finished })...)
	if e == nil || l.oneIn(10) {
		e = l.submit()
	}
	if len(filter(e.attempts, (*attempt).active)) == 0 {
		l.launch(e, pick(l, l.online()...))
	}
	a := e.attempts[len(e.attempts)-1]
	for range 1 + l.rand.IntN(3) {
		l.advanceUpTo(pick(l, time.Second/4, 2*time.Second))
		l.write(a)
	}
	if l.oneIn(2) {
		l.advance(pick(l, quietAfter, quietAfter, quietAfter, max(quietAfter, e.bound)))
	}
	switch l.rand.IntN(8) {
	case 0, 1: // keeps running
	case 2, 3:
		l.interrupt(a)
	default:
		l.advanceUpTo(time.Second)
		if l.oneIn(2) {
			l.writeLog(a)
		}
		l.end(a, pick(l, succeeded, succeeded, succeeded, paused, paused, paused, failed, killed))
	}
}

func (l *lab) submit() *experiment {
	e := &experiment{id: uint64(len(l.experiments) + 1), stateID: l.recordSubmission(), important: l.oneIn(3), bound: pick(l, 0, bound, bound)}
	l.update(func() { l.experiments = append(l.experiments, e) })
	return e
}

// launch starts the next attempt on m, from whatever Restore gives it.
func (l *lab) launch(e *experiment, m *machine) *attempt {
	token := fsm.Token{RecoveryEpoch: 1, Index: uint64(1000*(len(l.attempts)+1) + l.rand.IntN(1000))}
	a := &attempt{
		run:        runs.Ref{Token: token, Experiment: e.id, Attempt: len(e.attempts) + 1, Node: m.id},
		experiment: e, outcome: running, disk: m.disk, quiet: -1, degraded: !m.roomy(),
		open: map[string]*os.File{}, excused: map[string]bool{}, rotten: map[string]int64{},
	}
	l.logf("%v starts on %s (token %v, important: %t, bound: %v)", a, m.id, token, e.important, e.bound)
	l.must(os.MkdirAll(filepath.Dir(a.dir()), 0o755))
	inherited := tree{}
	if len(e.attempts) > 0 {
		inherited, a.resumed = l.restore(m, e.attempts[len(e.attempts)-1], a.dir())
		if l.oneIn(4) { // the worker has prepared something else under this name
			delete(inherited, "best.pt")
			l.must(os.RemoveAll(a.path("best.pt")))
		}
		a.verdict = pick(l, fsm.VerdictResumed, fsm.VerdictResumed, fsm.VerdictResumed, fsm.VerdictResumed, fsm.VerdictStartedOver, "")
		l.logf("%v inherits %v (complete: %t, verdict: %q)", a, inherited.diff(nil), a.resumed, a.verdict)
	}
	l.writeManifest(a, inherited)
	l.advance(time.Millisecond)
	a.started = time.Now()
	a.states = []state{{tree: maps.Clone(inherited), since: a.started}}
	l.must(os.MkdirAll(a.disk.records(token.String()), 0o755))
	l.appendLine(a, runs.Output)
	l.update(func() {
		e.attempts, l.attempts = append(e.attempts, a), append(l.attempts, a)
		l.recordStart(a)
	})
	return a
}

// interrupt ends a job in the middle of a save, in a way that leaves evidence.
func (l *lab) interrupt(a *attempt) {
	how := pick(l, killed, paused)
	switch l.rand.IntN(3) {
	case 0:
		l.beginSave(a, model, l.weights().data)
		l.advance(pick(l, seenAfter, 2*time.Second))
	case 1:
		data := l.zipContent()
		l.logf("%v truncates %s", a, zipped)
		l.put(a, zipped, newFile(data[:len(data)-200]))
		l.midSave(a)
		l.advanceUpTo(quietAfter)
		how = pick(l, how, failed)
	case 2:
		for !l.isQuiet(a) {
			l.advance(quietAfter / 4)
		}
		l.savePair(a)
		l.advance(quietAfter)
		l.put(a, model, l.weights())
		l.midSave(a)
		l.advanceUpTo(1500 * time.Millisecond)
	}
	l.end(a, how)
}

func (l *lab) end(a *attempt, how outcome) {
	if m := l.home(a); m != nil && how != lost {
		a.salvage(m.started)
	}
	l.logf("%v ends: %s (last quiet state: %d, torn: %t)", a, how, a.quiet, a.last().torn)
	a.ambiguous = how != succeeded && how != failed && !l.isQuiet(a)
	if how == lost && a.last().seen && !a.degraded {
		a.ambiguous = false
	}
	l.appendLine(a, runs.Output) // only a listing of the final directory has this line
	for name := range a.open {
		l.closeFile(a, name)
	}
	l.must(a.publisher().DropEnded(how == succeeded, a.dir()))
	l.update(func() {
		a.outcome = how
		a.ended = time.Now()
		a.experiment.finished = how == succeeded
		l.recordEnd(a)
	})
	synctest.Wait()
}

// releaseInherited calls ReleaseInherited for the pauses that were passed, as the node does.
func (l *lab) releaseInherited() {
	for _, a := range filter(l.attempts, (*attempt).retained) {
		l.checkPermissions(a)
		next := l.successor(a)
		if m := l.home(a); m != nil && m.id == a.run.Node && next != nil && !a.released {
			a.released = true
			n, err := m.archive.ReleaseInherited(l.t.Context(), a.run, next.run)
			l.logf("%v releases %d files (error: %v)", a, n, err)
		}
	}
}

// deleteRun deletes the files of a finished experiment, which must not affect the others.
func (l *lab) deleteRun() {
	a := pick(l, filter(l.attempts, func(a *attempt) bool { return a.retained() && a.experiment.finished })...)
	if a != nil {
		l.delete(a.experiment)
	}
}

func (l *lab) delete(e *experiment) {
	for _, a := range e.attempts {
		l.logf("%v is deleted", a)
		l.update(func() { a.deleted = true })
		if m := l.home(a); m != nil {
			l.must(m.archive.Delete(a.run))
		}
	}
	for _, m := range l.online() {
		if _, err := m.archive.DeleteCopies(l.t.Context()); err != nil {
			l.logf("%s cannot delete copies: %v", m.id, err)
		}
	}
	for _, a := range e.attempts {
		if _, err := l.read(l.reader(), a, runs.Output); err == nil {
			l.violate("a deleted run is readable", "%v", a)
		}
	}
}
