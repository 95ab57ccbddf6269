//go:build full

package model

import (
	"bytes"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// rot damages a file in the directory of an ended attempt, once the archive has its digest.
func (l *lab) rot() {
	a := pick(l, filter(l.attempts, func(a *attempt) bool { return a.retained() && a.replicated && l.home(a) != nil })...)
	if a == nil {
		return
	}
	var names []string
	for name, f := range a.last().regular() {
		if len(f.marks) > 0 && a.hasOriginal(name) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return
	}
	l.rotFile(a, pick(l, names...))
	if l.oneIn(2) {
		l.shrink() // before a check reveals the damage
	}
}

// rotFile changes one byte but no time, as a disk does. tmpfs does not notice a write to a mapped
// page that was read before.
func (l *lab) rotFile(a *attempt, name string) {
	f := a.last().tree[name]
	path := a.path(name)
	a.rotten[name] = changeTime(path)
	l.excuse(l.home(a), false)
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if os.IsNotExist(err) {
		return // it was dropped meanwhile
	}
	l.must(err)
	defer file.Close()
	l.logf("%v has %s damaged", a, name)
	a.rotten[name] = changeTime(path)
	data, err := unix.Mmap(int(file.Fd()), 0, len(f.data), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	l.must(err)
	k := pick(l, f.marks...)
	data[bytes.Index(data, k[:])]++
	l.must(unix.Munmap(data))
	if changeTime(path) != a.rotten[name] {
		needs.Missing(l.t, "%s is not on tmpfs", path)
	}
	a.disk.corrupted[k] = true
	clear(a.disk.scanned)
}

// silentDamage is an opening that damages one of two copies. A reader or an eviction then comes
// across it, or else the scrub must.
func (l *lab) silentDamage() {
	a := l.open(ample, ample)
	l.end(a, succeeded)
	l.settle()
	switch l.rand.IntN(4) {
	case 0:
		l.rotFile(a, model)
	case 1:
		l.rotFile(a, model)
		l.resize(tiny, l.machines[1])
		l.advance(evictedAfter)
	case 2:
		l.rotFile(a, model)
		l.awaitScrub("2: a damaged original is not repaired", func() bool { return a.hasOriginal(model) })
	case 3:
		l.resize(ample, l.machines[1]) // the scrub skips the pack that is being written
		l.corruptPacks(l.machines[1])
		l.awaitScrub("2: a damaged pack is not repaired", func() bool {
			l.scan()
			return l.holders(a.last().tree[model]) == 2
		})
	}
}

func (l *lab) awaitScrub(class string, repaired func() bool) {
	for end := time.Now().Add(scrubbedAfter); !repaired(); l.advance(10 * time.Second) {
		if time.Now().After(end) {
			l.violate(class, "after %v", scrubbedAfter)
			return
		}
	}
}
