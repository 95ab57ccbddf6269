//go:build full

package model

import (
	"bytes"
	"os"
	"time"
)

const maxMachines = 4

func (l *lab) smallSize() int64 { return emptyStore + largeFile/4 + l.rand.Int64N(4*largeFile) }

func (l *lab) attemptsOn(m *machine) []*attempt {
	return filter(l.attempts, func(a *attempt) bool { return a.disk == m.disk })
}

func (l *lab) degrade(m *machine) {
	for _, a := range l.attemptsOn(m) {
		a.degraded = true
	}
}

// powerOff stops a machine and its jobs.
func (l *lab) powerOff(m *machine) {
	m.stop()
	for _, a := range filter(l.attemptsOn(m), (*attempt).active) {
		l.end(a, lost)
	}
}

func (l *lab) join() {
	if len(l.machines) < maxMachines {
		l.add(l.newDisk(), pick(l, ample, ample, ample, ample, l.smallSize()))
	}
}

// restart restarts an archive, with enough room. Its jobs keep running.
func (l *lab) restart() {
	m := pick(l, l.online()...)
	l.logf("%s restarts with enough room", m.id)
	m.stop()
	m.size = ample
	l.vacate(m.disk)
	l.start(m)
}

func (l *lab) outage() {
	if len(l.online()) < 2 {
		return
	}
	m := pick(l, l.online()...)
	l.logf("%s goes offline", m.id)
	l.powerOff(m)
	if l.oneIn(20) {
		l.advance(patience + copiedAfter)
	}
}

func (l *lab) endOutages() {
	for _, m := range l.machines {
		if !m.up() {
			l.logf("%s returns", m.id)
			l.start(m)
		}
	}
}

func (l *lab) rejoin() {
	m := pick(l, l.online()...)
	l.logf("%s leaves, to rejoin with its disk under a new ID", m.id)
	l.powerOff(m)
	l.remove(m)
	l.add(m.disk, m.size)
}

// shrink restarts several archives at once with little room, so that their evictions overlap.
func (l *lab) shrink() {
	l.drain()
	l.scan()
	l.addLatency()
	before := map[*machine]markSet{}
	all := l.oneIn(2)
	chosen := filter(l.online(), func(*machine) bool { return all || l.oneIn(2) })
	for _, m := range chosen {
		m.stop()
		before[m] = m.disk.stored
		m.size = l.smallSize()
		l.logf("%s restarts with an archive of %d KiB", m.id, m.size>>10)
		l.degrade(m)
	}
	for _, m := range chosen {
		l.start(m)
	}
	l.advance(evictedAfter)
	l.drain()
	l.scan()
	for _, m := range chosen {
		l.checkEvictionOrder(m, before[m])
	}
}

// excuse notes which files may be lost when m loses its packs, or its whole disk. Files of a run
// that is said to have two copies may not, unless the other copy was damaged silently.
func (l *lab) excuse(m *machine, wholeDisk bool) {
	l.drain()
	l.scan()
	l.degrade(m)
	l.strained = l.strained || !wholeDisk
	for _, a := range l.attempts {
		losesDirectory := wholeDisk && a.disk == m.disk
		copies := 0
		if a.retained() {
			copies = l.copies(l.reader(), a)
			l.logf("%v has %d copies", a, copies)
			l.strained = l.strained || copies < 2 // its quiet snapshot may be only on m
			a.manifestExcused = a.manifestExcused || copies < 2
			a.replicated = a.replicated || (copies >= 2 && l.home(a) != nil)
		}
		for name, f := range a.last().regular() {
			hasSpare := copies-l.damaged(f) >= 2 && a.replicated
			affected := losesDirectory || (!a.hasOriginal(name) && (a.disk == m.disk || m.disk.holds(f)))
			if affected && !hasSpare {
				a.excused[name] = true
			}
		}
	}
}

// destroy loses a machine's disk. The machine returns empty, is replaced, or leaves.
func (l *lab) destroy() {
	m := pick(l, l.online()...)
	if a := pick(l, l.attempts...); a != nil && l.home(a) != nil {
		m = l.home(a)
	}
	var copied []*attempt
	if jobs := filter(l.attemptsOn(m), (*attempt).active); len(jobs) > 0 && l.healthy() && l.oneIn(2) {
		wait := copiedAfter
		for _, a := range jobs {
			wait = max(wait, a.experiment.bound-time.Since(a.last().since))
		}
		l.advance(wait)
		copied = filter(jobs, func(a *attempt) bool { return !a.degraded && l.isQuiet(a) })
	}
	l.excuse(m, true)
	l.logf("%s loses its disk", m.id)
	l.powerOff(m)
	l.must(os.RemoveAll(m.disk.dir))
	if l.oneIn(3) {
		m.disk = l.newDisk()
		l.start(m)
	} else {
		l.logf("%s leaves", m.id)
		l.remove(m)
		if len(l.online()) < 2 || l.oneIn(2) {
			l.join()
		}
	}
	for _, a := range copied {
		got, _ := l.restore(l.reader(), a, l.scratch())
		if diff := got.diff(a.last().tree); len(diff) > 0 {
			l.violate("2: a running job's quiet state had no copy", "%v: %v", a, diff)
		}
	}
}

// healthy reports whether nothing prevents copies.
func (l *lab) healthy() bool {
	for _, m := range l.machines {
		if !m.up() || !m.roomy() || m.disk.packRemoved || len(m.disk.corrupted) > 0 {
			return false
		}
	}
	return len(l.machines) > 1
}

// corrupt overwrites bytes in the packs of a running archive.
func (l *lab) corrupt() {
	l.corruptPacks(pick(l, l.online()...))
	if l.oneIn(2) {
		l.shrink() // before a check reads the packs and so reveals the damage
	}
}

func (l *lab) corruptPacks(m *machine) {
	l.excuse(m, false)
	l.logf("%s has its packs corrupted", m.id)
	share := pick[byte](l, 1, 8)
	for _, path := range l.packs(m.disk) {
		data := l.readFile(path)
		for _, k := range marksIn(data) {
			if k[len(k)-1]%share == 0 {
				data[bytes.Index(data, k[:])]++
				m.disk.corrupted[k] = true
			}
		}
		l.must(os.WriteFile(path, data, 0o600))
	}
	clear(m.disk.scanned)
}

func (l *lab) removePack() {
	m := pick(l, l.online()...)
	l.excuse(m, false)
	l.logf("%s restarts without one of its packs", m.id)
	m.stop()
	if path := pick(l, l.packs(m.disk)...); path != "" {
		l.must(os.Remove(path))
		m.disk.packRemoved = true
	}
	l.start(m)
}

// settle ends all outages, and waits until every run has two copies if there is room for them.
func (l *lab) settle() {
	const class = "2: copies are not made again"
	l.endOutages()
	l.logf("waiting for copies")
	deadline := time.Now().Add(repairedAfter)
	for _, a := range filter(l.attempts, (*attempt).retained) {
		for !l.violations[class] && l.repairable(a) && l.copies(l.reader(), a) < 2 {
			if l.advance(time.Second); time.Now().After(deadline) {
				l.violate(class, "%v", a)
			}
		}
	}
}

// repairable reports whether all files of a run must exist, and two machines can hold them.
func (l *lab) repairable(a *attempt) bool {
	whole := true
	for name := range a.last().regular() {
		whole = whole && a.hasOriginal(name)
	}
	places := filter(l.machines, func(m *machine) bool { return m.roomy() || (whole && m.disk == a.disk) })
	return len(a.excused) == 0 && len(places) >= 2
}
