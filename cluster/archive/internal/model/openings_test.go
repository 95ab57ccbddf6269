//go:build full

package model

import (
	"io"
	"os"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
)

// Some histories begin with one of the following openings, which lead to situations that short
// random ones rarely reach.

const tiny = emptyStore + 3*largeFile/4 // an archive with room for small files only

// open starts machines with archives of the given sizes, and a job that has saved a model on the
// first.
func (l *lab) open(sizes ...int64) *attempt {
	for _, size := range sizes {
		l.add(l.newDisk(), size)
	}
	a := l.launch(l.submit(), l.machines[0])
	l.put(a, model, l.weights())
	return a
}

// lose removes a machine with its disk.
func (l *lab) lose(m *machine) {
	l.excuse(m, true)
	l.logf("%s leaves with its disk", m.id)
	l.powerOff(m)
	l.must(os.RemoveAll(m.disk.dir))
	l.remove(m)
}

func (l *lab) resize(size int64, machines ...*machine) {
	l.addLatency()
	for _, m := range filter(machines, (*machine).up) {
		m.stop()
	}
	var runs []func()
	for _, m := range machines {
		l.logf("%s restarts with an archive of %d KiB", m.id, size>>10)
		m.size = size
		l.degrade(m)
		runs = append(runs, l.prepare(m))
	}
	for _, run := range runs { // only now, so that each finds the others
		go run()
	}
}

// stall begins a transfer of a run to m that never continues, so that m refuses others.
func (l *lab) stall(m *machine, a *attempt) io.Closer {
	conn, err := view{l, a.run.Node}.Dial(l.t.Context(), m.id)
	l.must(err)
	link := peer.NewLink(m.id, conn)
	_, err = link.Ask(peer.Request{Ask: peer.AskBegin, Run: a.run})
	l.must(err)
	return link
}

// lastTwoCopies evicts the last two copies at once, or one while the other is silently damaged.
func (l *lab) lastTwoCopies() {
	l.end(l.open(ample, ample, ample), succeeded)
	l.settle()
	l.lose(l.machines[0])
	l.settle()
	if l.oneIn(2) {
		l.resize(tiny, l.machines...)
	} else {
		l.corruptPacks(l.machines[0])
		l.resize(tiny, l.machines[1])
	}
	l.advance(evictedAfter)
}

// inheritedLastCopy evicts the last copy of a file that a running job has inherited and then
// replaces.
func (l *lab) inheritedLastCopy() {
	a := l.open(ample, ample)
	l.end(a, failed)
	l.settle()
	l.lose(l.machines[0])
	keeper := l.machines[0]
	l.add(l.newDisk(), pick[int64](l, tiny, ample, ample))
	next := l.launch(a.experiment, l.machines[1])
	l.powerOff(keeper)
	l.advance(quietAfter)
	defer l.stall(l.machines[1], a).Close()
	l.resize(tiny, keeper)
	if l.machines[1].roomy() { // the keeper fails as soon as it has evicted the file
		for end := time.Now().Add(evictedAfter); time.Now().Before(end) && keeper.disk.retains(a, model); {
			l.advance(maxLatency / 4)
		}
	} else {
		l.advance(evictedAfter)
	}
	l.powerOff(keeper)
	l.put(next, model, l.weights())
	l.advance(quietAfter)
	l.must(l.machines[1].archive.Prune(l.t.Context()))
	l.endOutages()
}

// saveWithoutRoom loses a machine after a save that did not fit beside the copy of the one before.
func (l *lab) saveWithoutRoom() {
	a := l.open(ample, emptyStore+5*largeFile/2)
	l.advance(quietAfter)
	l.put(a, model, newFile(l.content(3*largeFile)))
	l.advance(quietAfter)
	l.lose(l.machines[0])
	l.join()
	if got, _ := l.restore(l.reader(), a, l.scratch()); got[model] == nil {
		l.violate("2: a usable copy gave way to an unusable one", "%v", a)
	}
}

// unevenEviction makes a keeper choose between the small and the large files of two experiments.
func (l *lab) unevenEviction() {
	a := l.open(ample, ample)
	for _, a := range []*attempt{a, l.launch(l.submit(), l.machines[0])} {
		l.put(a, "best.pt", l.weights())
		l.put(a, "notes", newFile(l.content(largeFile/2)))
		l.end(a, succeeded)
	}
	l.settle()
	l.check()
	l.shrink()
}

// unknownSuccessor loses the machine of a paused attempt's successor before anything was copied.
func (l *lab) unknownSuccessor() {
	a := l.open(ample, ample)
	l.advance(quietAfter)
	l.end(a, paused)
	next := l.launch(a.experiment, l.machines[1])
	l.end(next, succeeded)
	l.releaseInherited()
	l.lose(l.machines[1])
	clear(a.excused) // its own machine has survived
	l.advance(copiedAfter)
}

// thirdCopyYields runs three experiments beside three keepers that have room for one model each.
func (l *lab) thirdCopyYields() {
	const size = 4 * largeFile
	l.add(l.newDisk(), ample)
	for range 3 {
		l.add(l.newDisk(), emptyStore+7*size/4)
	}
	for range 3 {
		a := l.launch(l.submit(), l.machines[0])
		l.put(a, model, newFile(l.content(size)))
		l.end(a, succeeded)
		l.advance(repairedAfter)
	}
	for _, a := range l.attempts {
		if l.copies(l.reader(), a) < 2 {
			l.violate("2: a third copy displaces a second one", "%v", a)
		}
	}
}
