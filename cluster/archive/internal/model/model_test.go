//go:build full

package model

import (
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

var (
	histories = flag.Uint64("histories", uint64(needs.Rounds(60)), "number of histories")
	firstSeed = flag.Uint64("seed", 1, "seed of the first history")
	steps     = flag.Int("steps", 7, "number of steps in a history")
	showLog   = flag.Bool("log", false, "print the archives' log with the steps of a failed history")
)

func TestMain(m *testing.M) {
	if !powerloss.Serve() {
		m.Run()
	}
}

func TestHistories(t *testing.T) {
	// Each archive allocates large buffers, which a heap of constant size can reuse.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(192 << 20))
	seeds := map[string][]uint64{}
	for seed := *firstSeed; seed < *firstSeed+*histories; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, seed)
				defer l.close()
				l.run()
				for class := range l.violations {
					seeds[class] = append(seeds[class], seed)
				}
			})
		})
	}
	for _, class := range slices.Sorted(maps.Keys(seeds)) {
		list := seeds[class]
		t.Logf("%5d histories violate %s; seeds %v", len(list), class, list[:min(5, len(list))])
	}
}

func newLab(t *testing.T, seed uint64) *lab {
	dir, err := os.MkdirTemp("/dev/shm", "cvlab-model")
	if err != nil {
		dir = t.TempDir()
	}
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], seed)
	noise := rand.NewChaCha8(key)
	return &lab{
		t: t, dir: dir, noise: noise, rand: rand.New(rand.NewPCG(noise.Uint64(), noise.Uint64())),
		violations: map[string]bool{}, changed: make(chan struct{}),
	}
}

func (l *lab) run() {
	l.advance(time.Until(time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)))
	l.foundState()
	first := 0
	if l.oneIn(2) {
		pick(l, l.lastTwoCopies, l.inheritedLastCopy, l.saveWithoutRoom, l.unevenEviction, l.unknownSuccessor, l.thirdCopyYields,
			l.sharedDisks, l.replacement, l.lostAndImported, l.urgentRepairs, l.silentDamage, l.frequentSaves, l.frequentSaves)()
		l.check()
		first = *steps / 2
	} else {
		for range pick(l, 2, 3, 3, 3, 4) {
			l.join()
		}
	}
	// Each history uses only some kinds of fault, so that those occur repeatedly.
	faults := []func(){l.settle}
	for range 4 {
		faults = append(faults, pick(l, l.destroy, l.destroy, l.destroy, l.shrink, l.shrink, l.shrink,
			l.corrupt, l.removePack, l.restart, l.outage, l.join, l.rejoin, l.deleteRun, l.leave, l.leave, l.reimport, l.rot, l.rot))
	}
	if l.machines[0].disk.volume != "" {
		faults = append(faults, l.crowd, l.crowd, l.crowd)
	}
	for l.step = first; l.step < *steps; l.step++ {
		l.addLatency()
		// Jobs dominate at first, and faults once there are files to lose.
		isWork := l.rand.IntN(*steps*2/3+1) >= l.step || l.oneIn(8)
		if isWork {
			l.work()
		}
		if !isWork || l.oneIn(6) {
			l.advanceUpTo(pick(l, 10*maxLatency, 3*time.Second)) // possibly into a transfer
			pick(l, faults...)()
		}
		l.releaseInherited()
		l.check()
	}
	l.settle()
	l.check()
}

func (l *lab) close() {
	for _, m := range l.online() {
		m.stop()
	}
	for _, a := range l.attempts {
		for name := range a.open {
			l.closeFile(a, name)
		}
	}
	if l.t.Failed() {
		l.t.Logf("steps:\n%s", &l.trace.text)
	}
	l.must(os.RemoveAll(l.dir))
}

// violate reports the first violation of each class. A class begins with the number of its clause
// in the contract.
func (l *lab) violate(class, format string, args ...any) {
	if !l.violations[class] {
		l.violations[class] = true
		l.logf("VIOLATION %s: %s", class, fmt.Sprintf(format, args...))
		l.t.Fail()
	}
}

func (l *lab) logf(format string, args ...any) {
	fmt.Fprintf(&l.trace, "%2d %s %s\n", l.step, time.Now().UTC().Format("04:05.000"), fmt.Sprintf(format, args...))
}

// trace collects the steps of a history and the archives' log.
type trace struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (t *trace) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.Write(p)
}
