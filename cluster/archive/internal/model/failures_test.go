//go:build full

package model

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

const (
	avoidedAfter  = 15 * time.Second // copies go to another machine instead of a failing one
	returnedAfter = 70 * time.Second // a machine that has failed gets copies again
)

// faulty is a machine whose archive is on a disk that can fail.
type faulty struct {
	*machine
	l      *lab
	volume *powerloss.TestDisk
}

// withFaultyDisk runs a history in which the second of two machines has its archive on volume.
func withFaultyDisk(t *testing.T, volume *powerloss.TestDisk, history func(*lab, faulty)) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, *firstSeed)
		d := l.newDisk()
		d.volume = volume.Dir
		l.must(os.RemoveAll(d.archiveDir()))
		defer l.close()
		l.advance(time.Until(time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)))
		l.foundState()
		l.add(l.newDisk(), ample)
		l.add(d, ample)
		volume.Settle()
		keeper := faulty{l.machines[1], l, volume}
		defer keeper.fail(0, 0)
		history(l, keeper)
	})
}

// fail makes count writes of the store fail after skip others. It returns the earlier failures.
func (m faulty) fail(skip, count int) []string {
	failed, err := m.volume.Fail(powerloss.Fault{Match: filepath.Join("archive", "packs"), Skip: skip, Count: count})
	m.l.must(err)
	return failed
}

// finish runs an experiment on the first machine.
func (l *lab) finish() *attempt {
	a := l.launch(l.submit(), l.machines[0])
	l.put(a, model, l.weights())
	l.end(a, succeeded)
	return a
}

// TestEachWriteFails fails each write of a keeper's store in turn, once or until the disk is
// repaired. The keeper must then take all copies without a restart, and really have them.
func TestEachWriteFails(t *testing.T) {
	needs.Slow(t)
	volume := powerloss.New(t)
	for name, count := range map[string]int{"once": 1, "lasting": math.MaxInt} {
		for skip, more := 0, true; more && !t.Failed(); skip++ {
			t.Run(fmt.Sprint(name, "/", skip), func(t *testing.T) {
				more = false
				withFaultyDisk(t, volume, func(l *lab, keeper faulty) {
					keeper.fail(skip, count)
					unwanted := l.finish()
					l.finish()
					l.advance(time.Second)
					l.delete(unwanted.experiment) // which seals and rewrites the pack
					l.finish()
					l.advance(time.Second)
					l.check()

					failed := keeper.fail(0, 0)
					l.logf("the disk of %s is repaired; failed: %q", keeper.id, failed)
					more = len(failed) > 0
					l.finish()
					l.settle()
					l.lose(l.machines[0])
					l.check()
					keeper.stop()
					l.must(volume.Cut(powerloss.AllUnsynced))
					l.start(keeper.machine)
					l.check()
				})
			})
		}
	}
}

func TestAFailingMachineIsAvoidedAndReturns(t *testing.T) {
	withFaultyDisk(t, powerloss.New(t), func(l *lab, keeper faulty) {
		l.add(l.newDisk(), ample)
		cause := func() string { return l.machines[0].archive.Redundancy().Outcomes()[keeper.id].Cause }
		// finishSome runs enough experiments that some prefer the keeper, and counts those it gets.
		finishSome := func() (kept int) {
			for range 6 {
				a := l.finish()
				if l.advance(avoidedAfter); l.copies(l.reader(), a) < 2 {
					l.violate("2: a failing machine prevents a copy", "%v", a)
				}
				if keeper.disk.retains(a, model) {
					kept++
				}
			}
			return kept
		}
		finishSome()
		before := filter(l.attempts, func(a *attempt) bool { return keeper.disk.retains(a, model) })

		keeper.fail(0, math.MaxInt)
		finishSome()
		if cause() != "no space left on device" {
			l.violate("a failing machine is not named", "cause: %q", cause())
		}
		for _, a := range before {
			if !keeper.disk.retains(a, model) {
				l.violate("2: a failing machine loses a copy", "%v", a)
			}
		}
		l.check()

		keeper.fail(0, 0)
		l.advance(returnedAfter)
		if kept := finishSome(); kept == 0 || cause() != "" {
			l.violate("2: a repaired machine does not return", "it has %d new copies; cause: %q", kept, cause())
		}
		l.check()
	})
}
