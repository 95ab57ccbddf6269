package sched_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/forecast"
	"github.com/deveronica/cvlab/fsm/sched"
)

// busyLab is a random cluster that is simulated over hours. Runs take their randomly drawn time and
// honor preemption.
type busyLab struct {
	*world
	*rapid.T
	nodes, gpus int
	takes       map[uint64]time.Duration
}

const tick = 10 * time.Minute

func drawLab(t *rapid.T) *busyLab {
	l := &busyLab{world: newWorld(t), T: t, takes: map[uint64]time.Duration{}}
	l.nodes, l.gpus = l.draw(1, 3), l.draw(2, 4)
	for i := range l.nodes {
		l.join(gpuNode(fmt.Sprint("n", i), l.gpus, "RTX", 24*gib))
	}
	l.do(&fsm.SetScheduling{Packing: new(l.draw(0, 1) == 1)})
	return l
}

func (l *busyLab) draw(least, most int) int { return rapid.IntRange(least, most).Draw(l.T, "number") }

// add submits a run that has a time limit or is preemptible.
func (l *busyLab) add(change func(*fsm.Spec)) uint64 {
	s := gpus(1)
	takes := time.Duration(l.draw(1, 8)) * tick
	switch l.draw(0, 4) {
	case 1:
		s.Device.Memory = uint64(l.draw(4, 14)) * gib
	case 2, 3:
		s = gang(l.draw(1, l.nodes), l.draw(1, l.gpus))
	}
	s.Preemptible = l.draw(0, 3) == 3
	if !s.Preemptible {
		s.TimeLimit = fsm.Duration(takes)
	}
	change(&s)
	l.by = []string{"ana", "bob", "kim"}[l.draw(0, 2)]
	id := l.submit(s, 1)[0]
	l.takes[id] = takes
	return id
}

// pass advances the time by d.
func (l *busyLab) pass(d time.Duration) {
	l.now = l.now.Add(d)
	for range 50 {
		before := l.index
		for _, a := range slices.Collect(l.state.View().Open("")) {
			if a.Age(l.now) >= l.takes[a.Experiment] {
				l.end(a.Experiment, fsm.ClassCompleted)
			} else if !a.Preempting.IsZero() {
				l.end(a.Experiment, fsm.ClassPreempted)
			}
		}
		l.settle()
		if l.index == before {
			return
		}
	}
	l.Fatalf("runs preempt each other without end")
}

// With all priorities, limits, packing and a reservation: no GPU is assigned twice, limits hold,
// the reserved machine is left to its user, another replica makes the same plan, and everything
// eventually runs.
func TestRulesHoldOverTime(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := drawLab(t)
		quota := int64(l.draw(l.gpus, l.nodes*l.gpus))
		l.do(&fsm.SetLimit{Limit: fsm.Limit{GPUs: &quota}})
		from := epoch.Add(time.Duration(l.draw(1, 20)) * tick)
		r := &fsm.Reserve{Nodes: []string{"n0"}, From: from, To: from.Add(time.Hour), For: "ana"}
		l.do(r)
		const count = 25
		for step := 0; l.state.View().Counts()[fsm.Completed] < count; step++ {
			if step < count {
				l.add(func(s *fsm.Spec) {
					s.Priority = fsm.Priority(l.draw(-1, 2))
					s.TimeLimit *= fsm.Duration(l.draw(0, 3))
					s.Device.Nodes = min(s.Device.Nodes, int(quota)/s.Device.Count)
				})
			}
			if step == count-1 {
				l.sameOnAnotherReplica()
			}
			l.pass(tick)
			if step > 1000 {
				t.Fatalf("not all have run: %v", l.state.View().Counts())
			}
			memory := map[string]uint64{}
			used := map[string]int64{}
			for p := range l.state.View().OpenParts() {
				for _, uuid := range p.GPUs {
					memory[uuid] += p.Attempt.Share
					if p.Attempt.Share == 0 {
						memory[uuid] += 24 * gib
					}
					used[p.Batch.User]++
					if memory[uuid] > 24*gib || used[p.Batch.User] > quota {
						t.Fatalf("memory given out %v, GPUs %v of %d", memory, used, quota)
					}
				}
				if p.Node == "n0" && p.Batch.User != r.For && !l.now.Before(r.From) && l.now.Before(r.To) {
					t.Fatalf("experiment %d runs on the reserved machine", p.Attempt.Experiment)
				}
			}
		}
	})
}

func (l *busyLab) sameOnAnotherReplica() {
	var snapshot bytes.Buffer
	other := *l.world
	other.state = fsm.New()
	if err := l.state.View().Write(&snapshot); err != nil {
		l.Fatal(err)
	}
	if err := other.state.Restore(&snapshot); err != nil {
		l.Fatal(err)
	}
	ids := []uint64{5, 15, 25}
	if diff := cmp.Diff(decide(l.world, ids), decide(&other, ids)) + cmp.Diff(sched.Predict(l.input()), sched.Predict(other.input())); diff != "" {
		l.Fatal(diff)
	}
}

// If only time-limited or stoppable work is backfilled, an experiment starts no later than
// promised, whatever is submitted afterwards.
func TestPromisesAreKept(t *testing.T) { checkPromises(t, drawLab, func(*busyLab, *fsm.Spec) {}) }

func checkPromises(t *testing.T, draw func(*rapid.T) *busyLab, change func(*busyLab, *fsm.Spec)) {
	made := 0
	rapid.Check(t, func(t *rapid.T) {
		l := draw(t)
		promised := map[uint64]time.Time{}
		for range 40 {
			l.add(func(s *fsm.Spec) { change(l, s) })
			l.pass(tick)
			if p := l.state.View().Promise(); p != nil && promised[p.Experiment].IsZero() {
				promised[p.Experiment] = sched.Why(l.input(), p.Experiment).StartsBy
			}
			for a := range l.state.View().Open("") {
				if a.Backfill == fsm.BackfillForecast { // it may overrun
					clear(promised)
				}
			}
			for id, by := range promised {
				if waits := l.state.View().Experiment(id).Status == fsm.Pending; !waits && !by.IsZero() {
					made++
					delete(promised, id)
				} else if !by.IsZero() && l.now.After(by) {
					t.Fatalf("experiment %d was promised %s, and at %s %s", id, by, l.now, sched.Reason(l.input(), id))
				}
			}
		}
	})
	if made == 0 {
		t.Error("nothing was promised")
	}
}

// Short runs arrive endlessly, each ahead of a long one that needs an entire machine or more.
func TestNothingStarves(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := drawLab(t)
		small := func(s *fsm.Spec) { s.Device.Count, s.Device.Nodes = 1, 1 }
		var large uint64
		for large == 0 || l.state.View().Experiment(large).Status == fsm.Pending {
			for l.state.View().Counts()[fsm.Pending] <= l.nodes*l.gpus {
				l.add(small)
			}
			l.pass(time.Hour)
			if large == 0 {
				large = l.add(func(s *fsm.Spec) {
					*s = gang(l.draw(1, l.nodes), l.gpus)
					s.TimeLimit = fsm.Duration(100 * time.Hour)
				})
			}
			if l.now.Sub(epoch) > 30*time.Hour {
				t.Fatalf("it still waits: %s", sched.Reason(l.input(), large))
			}
		}
	})
}

func limited(count int, limit time.Duration) fsm.Spec {
	s := gpus(count)
	s.TimeLimit = fsm.Duration(limit)
	return s
}

func TestTimelineAndKeptGPUs(t *testing.T) {
	w := newWorld(t)
	w.join(gpuNode("gpu1", 2, "RTX", 24*gib))
	for _, s := range []fsm.Spec{limited(1, time.Hour), limited(2, 2*time.Hour), gpus(1)} {
		w.submit(s, 1)
		w.settle()
	}
	one, three := epoch.Add(time.Hour), epoch.Add(3*time.Hour)
	large := sched.Span{Experiment: 2, User: "ana", From: one, To: three, Basis: forecast.BasisLimit}
	if diff := cmp.Diff(map[string][]sched.Span{
		"gpu1-0": {{Experiment: 1, User: "ana", Running: true, From: epoch, To: one, Basis: forecast.BasisLimit}, large, {Experiment: 3, User: "ana", From: three}},
		"gpu1-1": {large},
	}, sched.Predict(w.input()).GPUs, cmpopts.IgnoreFields(sched.Span{}, "End")); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff(sched.Kept{Experiment: 2, User: "ana", Until: one}, sched.KeptGPUs(w.input())["gpu1-1"]); diff != "" {
		t.Error(diff)
	}
}

func TestTimelineShowsARunAgainAfterMaintenance(t *testing.T) {
	w := newWorld(t)
	w.join(gpuNode("gpu1", 1, "RTX", 24*gib))
	s := gpus(1)
	over := epoch.Add(2 * time.Hour)
	s.Preemptible = true
	w.submit(s, 1)
	w.do(&fsm.Reserve{Nodes: []string{"gpu1"}, From: epoch.Add(time.Hour), To: over})
	if line := sched.Predict(w.input()).GPUs["gpu1-0"]; len(line) != 2 || !line[0].To.Equal(epoch.Add(59*time.Minute)) || !line[1].From.Equal(over) {
		t.Errorf("%+v", line)
	}
}

// A short urgent run borrows one of the reserved GPUs. The large experiment keeps its machine and
// its start time.
func TestAPromiseOutlastsAnUrgentRun(t *testing.T) {
	w := newWorld(t)
	w.join(gpuNode("gpu1", 2, "RTX", 24*gib))
	w.join(gpuNode("gpu2", 2, "RTX", 24*gib))
	low := gpus(1)
	urgent := limited(1, time.Minute)
	low.Priority = fsm.Low
	urgent.Priority = fsm.Urgent
	for _, s := range []fsm.Spec{limited(1, time.Hour), limited(2, 5*time.Hour), limited(2, time.Hour), low, urgent} {
		w.submit(s, 1)
		w.settle()
	}
	w.end(4, fsm.ClassPreempted)
	w.settle()
	if x := sched.Why(w.input(), 3); !x.StartsBy.Equal(epoch.Add(63*time.Minute)) || x.Estimate.Latest.After(x.StartsBy) {
		t.Errorf("promised by %s, estimate %+v", x.StartsBy, x.Estimate)
	}
}

// If no run times are known, the large experiment waits on the machine that is closest to empty.
func TestAPromiseFollowsTheFreeGPUs(t *testing.T) {
	w := newWorld(t)
	w.join(gpuNode("gpu1", 2, "RTX", 24*gib))
	w.join(gpuNode("gpu2", 2, "RTX", 24*gib))
	w.submit(gpus(1), 4)
	w.submit(gpus(2), 1)
	w.submit(gpus(1), 1)
	w.settle()
	w.end(4, fsm.ClassUserError)
	w.settle()
	if kept := sched.KeptGPUs(w.input()); len(kept) != 2 || kept["gpu2-1"].Experiment != 5 || w.current(6) != nil {
		t.Errorf("kept: %+v", kept)
	}
}

func TestNoPlanWhereNothingChanged(t *testing.T) {
	for _, c := range []struct {
		what      string
		change    func(*world)
		unchanged bool
	}{
		{"some seconds", func(w *world) { w.now = w.now.Add(5 * time.Second) }, true},
		{"the load of a held card", func(w *world) {
			w.card("gpu1-0", func(h *sched.GPUHealth) {
				h.Utilization = 90
				h.MemoryUsed = 9 * gib
			})
		}, true},
		{"the memory of a free card", func(w *world) { w.card("gpu1-1", func(h *sched.GPUHealth) { h.MemoryUsed = 9 * gib }) }, false},
		{"a fault", func(w *world) { w.card("gpu1-0", func(h *sched.GPUHealth) { h.State = sched.StateBad }) }, false},
		{"silence", func(w *world) { delete(w.health, "gpu1") }, false},
		{"a submission", func(w *world) { w.submit(gpus(1), 1) }, false},
		{"a reservation that is due", func(w *world) { w.now = w.now.Add(30 * time.Second) }, false},
	} {
		w := newWorld(t)
		w.join(gpuNode("gpu1", 2, "RTX", 24*gib))
		w.submit(gpus(1), 1)
		w.settle()
		w.do(&fsm.Reserve{Nodes: []string{"gpu1"}, From: epoch.Add(2 * time.Minute), To: epoch.Add(time.Hour)})
		before := w.input()
		w.health = map[string]sched.Health{"gpu1": {GPUs: slices.Clone(w.health["gpu1"].GPUs)}}
		c.change(w)
		if sched.Unchanged(before, sched.Make(before), w.input()) != c.unchanged {
			t.Errorf("after %s: want unchanged %t", c.what, c.unchanged)
		}
	}
}

// BenchmarkLargeCluster plans for 1,000 machines with 8 GPUs and 10,000 pending experiments of 15
// users, with mixed sizes and time limits.
func BenchmarkLargeCluster(b *testing.B) {
	for _, c := range []struct {
		name        string
		sweep, free int
		limit       int64 // GPUs per user
	}{
		{"sweeps of 100, 8 GPUs free", 100, 8, 0}, {"single runs, 8 GPUs free", 1, 8, 0}, {"single runs, 8 GPUs free, all at a limit", 1, 8, 500},
		{"sweeps of 100, all free", 100, 8000, 0}, {"single runs, all free", 1, 8000, 0},
	} {
		b.Run(c.name, func(b *testing.B) {
			w := newWorld(b)
			for i := range 1000 {
				w.join(gpuNode(fmt.Sprint("gpu", i), 8, "RTX", 24*gib))
			}
			submit := func(count int, sizes ...int) {
				for i := range count / c.sweep {
					w.by = fmt.Sprint("user", i%15)
					w.now = w.now.Add(time.Second)
					w.submit(limited(sizes[i%len(sizes)], time.Duration(4+i%23)*time.Hour), c.sweep)
				}
			}
			submit(8000, 1)
			w.settle()
			submit(10_000, 1, 1, 2, 1, 4, 1, 8)
			for i := range c.free {
				w.end(uint64(1+i*8000/c.free), fsm.ClassCompleted)
			}
			if c.limit > 0 {
				w.do(&fsm.SetLimit{Limit: fsm.Limit{GPUs: &c.limit}})
			}
			for in := w.input(); b.Loop(); {
				sched.Make(in)
			}
		})
	}
}
