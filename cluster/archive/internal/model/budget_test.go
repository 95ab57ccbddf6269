//go:build full

package model

import (
	"os"
	"path/filepath"

	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// floor is that of a volume, a small file system that an archive shares with other programs. As on
// a real disk, it is large enough to rewrite a pack.
const floor = 2 << 20

// mount gives a disk a volume. Without the right to mount one, the history is skipped.
func (l *lab) mount(d *disk) *disk {
	d.volume = l.t.TempDir()
	needs.Disk(l.t, d.volume, "size=12m")
	d.budget = diskbudget.New(d.volume, func(int64) int64 { return floor })
	return d
}

func (d *disk) filler() string { return filepath.Join(d.volume, "filler") }

func (l *lab) free(d *disk) int64 {
	measured, err := d.budget.Disk()
	l.must(err)
	return measured.Free
}

// vacate removes the other programs' files.
func (l *lab) vacate(d *disk) {
	if d.crowded {
		l.must(os.Remove(d.filler()))
		d.crowded = false
	}
}

// fill lets other programs take all but some bytes of a volume.
func (l *lab) fill(m *machine, free int64) {
	l.logf("other files leave %d KiB free on %s", free>>10, m.id)
	l.vacate(m.disk)
	l.must(os.WriteFile(m.disk.filler(), make([]byte, max(0, l.free(m.disk)-free)), 0o600))
	m.disk.crowded = true
	l.strained = true
	l.degrade(m)
}

// crowd fills some volumes at once, under running archives.
func (l *lab) crowd() {
	for _, m := range l.online() {
		if m.disk.volume != "" && !l.oneIn(3) {
			l.fill(m, floor/4*pick[int64](l, 3, 5, 6)+l.rand.Int64N(4*largeFile))
		}
	}
	l.advanceUpTo(evictedAfter)
}

// sharedDisks is an opening in which a copy must yield to other files or to a dataset, and must
// then stay away.
func (l *lab) sharedDisks() {
	const keep = 3 * floor / 2 // what copies of large files leave free
	for range 2 {
		l.add(l.mount(l.newDisk()), ample)
	}
	a := l.open()
	keeper := l.machines[1]
	l.put(a, model, newFile(l.content(4*largeFile)))
	l.end(a, succeeded)
	l.settle()
	if l.oneIn(2) {
		l.fill(keeper, keep-2*largeFile)
	} else {
		l.fill(keeper, 2*floor)
		l.advance(evictedAfter)
		if lack := keeper.disk.budget.Claim(l.t.Context(), diskbudget.Input, 2*largeFile); lack > 0 {
			l.violate("2: a copy does not yield to a run's input", "%d bytes are lacking", lack)
		}
		l.fill(keeper, keep+largeFile)
	}
	l.advance(evictedAfter)
	for range 10 {
		if l.advance(evictedAfter / 10); l.free(keeper.disk) < keep {
			l.violate("2: copies exceed the disk budget", "%s has %d bytes free", keeper.id, l.free(keeper.disk))
		}
	}
	l.add(l.mount(l.newDisk()), ample)
}
