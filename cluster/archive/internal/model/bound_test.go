//go:build full

package model

import (
	"slices"
	"time"
)

// applyBound advances a.quiet for a job that is not saving. Its first large save and small saves
// are due at once, and any other when its bound has passed.
func (a *attempt) applyBound() {
	last := len(a.states) - 1
	for i, s := range a.states {
		if s.seen && time.Since(s.since) >= a.experiment.bound {
			a.quiet = max(a.quiet, i)
		}
	}
	if a.largeSaves(0, last) <= 1 || (a.quiet >= 0 && a.largeSaves(a.quiet, last) == 0) {
		a.quiet = last
	}
}

// largeSaves counts the large files that were written between two states.
func (a *attempt) largeSaves(from, to int) (n int) {
	for i := from; i < to; i++ {
		for name, f := range a.states[i+1].regular() {
			if isLarge(name, f) && f != a.states[i].tree[name] {
				n++
			}
		}
	}
	return n
}

// salvage advances a.quiet for a job that ends during a save which has only added files. The state
// before that save is still in the directory, and a machine that has watched it must use it.
func (a *attempt) salvage(watchedSince time.Time) {
	i := len(a.states) - 1
	for i > 0 && a.states[i].torn {
		i--
	}
	before := a.states[i]
	overwritten := slices.ContainsFunc(before.diff(a.last().tree), func(name string) bool { return before.tree[name] != nil })
	if before.seen && a.last().torn && !overwritten && watchedSince.Before(before.since) {
		a.quiet = i
	}
}

// frequentSaves is an opening in which a job saves for longer than its bound. Then it is killed
// during a save, or its machine is lost.
func (l *lab) frequentSaves() {
	a := l.open(ample, ample, ample, ample)
	l.update(func() { a.experiment.bound = bound })
	save := pick(l, l.savePair, l.saveDirectory, l.saveByRename)
	for range 3 + l.rand.IntN(8) {
		l.advance(copiedAfter)
		save(a)
	}
	l.advance(copiedAfter)
	if l.oneIn(2) {
		l.interrupt(a)
		return
	}
	l.lose(l.machines[0])
	got, _ := l.restore(l.reader(), a, l.scratch())
	if at := a.stateOf(got); at < a.quiet {
		l.violate("2: a save has no copy within its bound", "%v: state %d, want %d", a, at, a.quiet)
	}
}
