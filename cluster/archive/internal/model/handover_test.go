//go:build full

package model

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// handOver does what a leaving node does, and reports whether the machines that stay are said to
// have one copy of everything, or two.
func (l *lab) handOver(m *machine, second bool) bool {
	r := m.archive.Redundancy()
	ctx := l.t.Context()
	for range 10 {
		r.Check(ctx, r.Unchecked())
		staying := r.Staying(ctx)
		unchecked := r.Unchecked()
		only := r.OnlyOn(m.id, staying)
		for node := range staying {
			if others := maps.Clone(staying); second {
				delete(others, node)
				only = append(only, r.OnlyOn(m.id, others)...)
			}
		}
		lacking := map[uint64]bool{}
		for _, x := range only {
			if !second || !l.experiments[x.Experiment-1].running() {
				lacking[x.Experiment] = true
			}
		}
		if len(lacking)+len(unchecked) == 0 {
			return true
		}
		r.HandOver(ctx, slices.Collect(maps.Keys(lacking)), second)
		l.advance(time.Second)
	}
	return false
}

func (e *experiment) running() bool { return slices.ContainsFunc(e.attempts, (*attempt).active) }

func (l *lab) leave() {
	if len(l.online()) > 1 {
		l.retire(pick(l, l.online()...))
	}
}

// retire wipes a machine after its handover. Unlike destroy, that excuses no loss.
func (l *lab) retire(m *machine) {
	for _, a := range filter(l.attemptsOn(m), (*attempt).active) {
		l.end(a, pick(l, succeeded, paused))
	}
	l.logf("%s hands over", m.id)
	m.archive.Redundancy().SetLeaving(true)
	others := filter(l.online(), func(o *machine) bool { return o != m })
	if !l.handOver(m, false) {
		if l.healthy() {
			l.violate("2: a handover is stuck although there is room", "%s", m.id)
		}
		m.archive.Redundancy().SetLeaving(false)
		return
	}
	if len(others) > 1 {
		l.awaitRedial()
		l.checkSecondCopies(m, l.handOver(m, true))
	}
	if l.oneIn(3) { // the others must not rely on it any more
		l.resize(tiny, others...)
		l.advance(evictedAfter)
	}
	l.drain()
	l.scan()
	for _, a := range l.attempts {
		for name, f := range a.last().regular() {
			if l.damaged(f) > 0 { // a handover does not read the copies that exist
				a.excused[name] = true
			}
		}
	}
	l.logf("%s leaves, and its disk is wiped", m.id)
	l.powerOff(m)
	l.must(os.RemoveAll(m.disk.dir))
	l.remove(m)
}

// checkSecondCopies checks that two other disks hold each result that a leaving machine holds.
func (l *lab) checkSecondCopies(m *machine, done bool) {
	if !l.healthy() {
		return
	}
	l.scan()
	for _, a := range filter(l.attempts, (*attempt).retained) {
		for name, f := range a.results().regular() {
			has := m.disk.retains(a, name) || (a.disk == m.disk && a.hasOriginal(name))
			due := has && !a.excused[name] && !a.experiment.running()
			if due && (!done || l.holders(f) < 3) {
				l.violate("2: a handover leaves one copy although there is room", "%v %s (done: %t)", a, name, done)
			}
		}
	}
}

// reimport brings back a completed attempt that has lost files with a removed machine.
func (l *lab) reimport() {
	a := pick(l, filter(l.attempts, func(a *attempt) bool {
		hasMachine := slices.ContainsFunc(l.machines, func(m *machine) bool { return m.id == a.run.Node || m.disk == a.disk })
		return a.outcome == succeeded && a.retained() && len(a.excused) > 0 && !hasMachine
	})...)
	if a == nil {
		return
	}
	m := pick(l, l.online()...)
	l.logf("%v is imported on %s", a, m.id)
	a.disk = m.disk
	for name, f := range a.last().tree {
		l.must(os.MkdirAll(filepath.Dir(a.path(name)), 0o755))
		switch {
		case f.mode.IsRegular():
			l.writeFile(a.path(name), f)
		case f.mode.IsDir():
			l.must(os.MkdirAll(a.path(name), 0o755))
		default:
			l.must(os.Symlink(string(f.data), a.path(name)))
		}
	}
	l.must(m.archive.Adopt(a.run))
	clear(a.excused)
	a.replicated = false
	l.advance(copiedAfter)
}

// replacement is an opening in which a machine leaves right after its successor has joined.
func (l *lab) replacement() {
	l.end(l.open(ample, ample), succeeded)
	l.settle()
	l.add(l.newDisk(), ample)
	l.retire(l.machines[l.rand.IntN(2)])
}

// lostAndImported is an opening that imports a run of which at most the small files were copied.
func (l *lab) lostAndImported() {
	a := l.open([]int64{ample, tiny}[:1+l.rand.IntN(2)]...)
	l.end(a, succeeded)
	l.advance(copiedAfter)
	l.lose(l.machines[0])
	l.add(l.newDisk(), ample)
	l.reimport()
}

// urgentRepairs is an opening that watches in which order one machine repairs four experiments.
func (l *lab) urgentRepairs() {
	l.add(l.newDisk(), ample)
	l.add(l.newDisk(), tiny)
	// Only the last model fits on the second machine.
	for i, size := range []int{2 * largeFile, 2 * largeFile, 2 * largeFile, 2 * minMarked} {
		e := l.submit()
		l.update(func() { e.important = i == 0 || i == 3 })
		a := l.launch(e, l.machines[0])
		l.put(a, model, newFile(l.content(size)))
		l.end(a, succeeded)
	}
	l.advance(copiedAfter)
	l.update(func() { l.mute = l.machines[1].id })
	l.resize(tiny, l.machines[1]) // which closes its connections
	l.advance(redialAfter)
	l.drain()
	l.latency.Store(int64(maxLatency))
	l.add(l.newDisk(), ample)
	l.add(l.newDisk(), ample)
	var order []uint64
	for end := time.Now().Add(copiedAfter); len(order) < 4 && time.Now().Before(end); l.advance(2 * maxLatency) {
		for _, a := range l.attempts {
			arrived := l.machines[2].disk.retains(a, model) || l.machines[3].disk.retains(a, model)
			if arrived && !slices.Contains(order, a.run.Experiment) {
				order = append(order, a.run.Experiment)
			}
		}
	}
	if !slices.Equal(order, []uint64{1, 3, 2, 4}) {
		l.violate("2: repairs are in the wrong order", "%v", order)
	}
	l.update(func() { l.mute = "" })
	l.advance(redialAfter)
}
