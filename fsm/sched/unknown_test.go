package sched_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

// However many tests of its program went before, a run gets a reserved GPU only if its time limit
// bounds the delay.
func TestSmokeTestsAdmitNoLongRun(t *testing.T) {
	lengths := rapid.SampledFrom([]time.Duration{time.Second, time.Minute, 10 * time.Minute, 2 * time.Hour, 24 * time.Hour})
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		w.join(gpuNode("gpu1", 2, "RTX", 24*gib))
		w.by = "bob"
		took := lengths.Draw(t, "took")
		testLimit := took * time.Duration(rapid.SampledFrom([]int{0, 2, 1000}).Draw(t, "margin"))
		for range rapid.IntRange(1, 20).Draw(t, "tests") {
			id := w.submit(limited(1, min(testLimit, 1000*time.Hour)), 1)[0]
			w.settle()
			w.now = w.now.Add(took)
			w.end(id, fsm.ClassCompleted)
		}
		gap := lengths.Draw(t, "gap")
		w.by = "ana"
		for _, s := range []fsm.Spec{limited(1, gap), gpus(2)} {
			w.submit(s, 1)
			w.settle()
		}
		w.by = "bob"
		limit := gap * time.Duration(rapid.SampledFrom([]int{0, 4, 100}).Draw(t, "limit"))
		id := w.submit(limited(1, limit), 1)[0]
		w.settle()
		if w.current(id) != nil {
			t.Fatalf("a run with the limit %s got a gap of %s", limit, gap)
		}
	})
}

// addUnknown submits a run whose length cvlab cannot know, because it has no time limit and no
// earlier run of its project.
func (l *busyLab) addUnknown(user string, count int, takes time.Duration) uint64 {
	s := gpus(count)
	s.Project = fmt.Sprint("project", len(l.takes))
	l.by = user
	id := l.submit(s, 1)[0]
	l.takes[id] = takes
	return id
}

// Without any time limit, every large experiment of a heavy user starts although small runs keep
// arriving ahead of it.
func TestNothingStarvesWithoutLimits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := drawLab(t)
		l.addUnknown("ana", l.gpus, 20*time.Hour)
		l.pass(0)
		l.pass(20 * time.Hour)
		var large []uint64
		pending := func(id uint64) bool { return l.state.View().Experiment(id).Status == fsm.Pending }
		for start := l.now; len(large) == 0 || slices.ContainsFunc(large, pending); {
			for l.state.View().Counts()[fsm.Pending] <= l.nodes*l.gpus+len(large) {
				l.addUnknown(fmt.Sprint("user", len(l.takes)), 1, time.Duration(l.draw(1, 3))*2*time.Hour)
			}
			for l.pass(2 * time.Hour); len(large) < 2; {
				large = append(large, l.addUnknown("ana", l.gpus, time.Hour))
			}
			if l.now.Sub(start) > 100*time.Hour {
				t.Fatalf("they still wait: %s; %s", sched.Reason(l.input(), large[0]), sched.Reason(l.input(), large[1]))
			}
		}
	})
}

// The promises that overdue large experiments get do not let one user's many take every machine.
func TestOverdueLargeRunsLeaveRoomForOthers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := &busyLab{world: newWorld(t), T: t, takes: map[uint64]time.Duration{}, nodes: 3, gpus: 2}
		for i := range l.nodes {
			l.join(gpuNode(fmt.Sprint("n", i), l.gpus, "RTX", 24*gib))
		}
		for range 15 {
			l.addUnknown("ana", l.gpus, time.Duration(l.draw(7, 9))*2*time.Hour)
		}
		l.pass(0)
		l.pass(13 * time.Hour)
		const steps = 20
		others := 0
		for range steps {
			for l.state.View().Counts()[fsm.Pending] < 20 {
				l.addUnknown(fmt.Sprint("user", len(l.takes)), 1, 2*time.Hour)
			}
			l.pass(2 * time.Hour)
			for p := range l.state.View().OpenParts() {
				if p.Batch.User != "ana" {
					others++
				}
			}
		}
		if all := steps * l.nodes * l.gpus; others < all/4 {
			t.Fatalf("the others got %d of %d GPU steps", others, all)
		}
	})
}

// A requeued run has an old ID but has not waited long, and must not hide the one that has.
func TestTheLongestWaitGetsThePromise(t *testing.T) {
	w := newWorld(t)
	w.join(gpuNode("gpu1", 1, "RTX", 24*gib))
	w.submit(gpus(1), 1)
	w.settle()
	starving := w.submit(gpus(1), 1)[0]
	w.now = w.now.Add(13 * time.Hour)
	w.end(1, fsm.ClassPreempted)
	w.now = w.now.Add(time.Minute)
	w.by = "bob"
	w.submit(limited(1, time.Minute), 1)
	if p := w.plan().Promise; p == nil || p.Experiment != starving {
		t.Errorf("the promise is %+v, want one for experiment %d", p, starving)
	}
}
