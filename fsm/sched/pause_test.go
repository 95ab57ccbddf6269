package sched_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

const slice = fsm.DefaultMinSlice

func resumable(s fsm.Spec) fsm.Spec {
	s.Resumable = new(true)
	return s
}

// trainingLab returns a lab of machines with the given numbers of GPUs.
func trainingLab(t *testing.T, sizes ...int) *world {
	w := newWorld(t)
	for i, size := range sizes {
		n := gpuNode(fmt.Sprint("gpu", i+1), size, "RTX", 24*gib)
		n.Capacity = fsm.Resources{CPUs: 16, Memory: 100 * gib}
		w.join(n)
	}
	return w
}

// add submits each spec as its own batch and carries out the plans. It returns the last experiment.
func (w *world) add(user string, specs ...fsm.Spec) (id uint64) {
	w.t.Helper()
	for _, s := range specs {
		w.by = user
		id = w.submit(s, 1)[0]
		w.settle()
	}
	return id
}

// wait advances the time and carries out the plans.
func (w *world) wait(d time.Duration) {
	w.t.Helper()
	w.now = w.now.Add(d)
	w.settle()
}

// save publishes a checkpoint of a running experiment.
func (w *world) save(id uint64) {
	w.t.Helper()
	a := w.current(id)
	w.do(&fsm.Publish{Token: a.Token, Node: a.Node, Seq: w.index, Path: "last.pt", Files: 1, Size: 1, Digest: fmt.Sprintf("%064d", 0)})
}

// tryPause does what the workers do when a run that was asked to pause has saved. It reports
// whether the run was paused.
func (w *world) tryPause(id uint64) bool {
	w.t.Helper()
	a := w.current(id)
	for _, p := range a.Parts() {
		if w.try(&fsm.ConfirmPause{Token: a.Token, Node: p.Node}).Refused() {
			return false
		}
	}
	w.end(id, fsm.ClassPaused)
	return true
}

func (w *world) pause(ids ...uint64) {
	w.t.Helper()
	for _, id := range ids {
		if !w.tryPause(id) {
			w.t.Fatalf("experiment %d was not asked to pause", id)
		}
		w.settle()
	}
}

// wantAsked checks which experiments are asked to pause, and for which.
func (w *world) wantAsked(want map[uint64]uint64) {
	w.t.Helper()
	got := map[uint64]uint64{}
	for a := range w.state.View().Open("") {
		if a.Pause != nil {
			got[a.Experiment] = a.Pause.For
		}
	}
	if len(want)+len(got) > 0 && !cmp.Equal(want, got) {
		w.t.Fatalf("after %s, pause requests = %v, want %v", w.now.Sub(epoch), got, want)
	}
}

func (w *world) wantRunning(want ...uint64) {
	w.t.Helper()
	var got []uint64
	for a := range w.state.View().Open("") {
		got = append(got, a.Experiment)
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		w.t.Fatalf("after %s, running = %v, want %v", w.now.Sub(epoch), got, want)
	}
}

func TestANewRunBorrowsAGPUOnceTheSliceHasPassed(t *testing.T) {
	for _, slice := range []time.Duration{2 * time.Second, slice} {
		w := trainingLab(t, 1)
		w.do(&fsm.SetScheduling{MinSlice: new(fsm.Duration(slice))})
		w.add("ana", resumable(gpus(1)), gpus(1))
		if wake := w.plan().Wake; wake != slice {
			t.Errorf("Wake = %s, want the end of the slice, %s", wake, slice)
		}
		w.wait(slice - time.Millisecond)
		w.wantAsked(nil)
		w.wait(time.Millisecond)
		w.wantAsked(map[uint64]uint64{1: 2})
		w.pause(1)
		w.wantRunning(2)
		w.end(2, fsm.ClassCompleted)
		w.settle()
		w.wantRunning(1)
	}
}

func TestWhatIsNeverPaused(t *testing.T) {
	for name, prepare := range map[string]func(*world){
		"not resumable": func(w *world) { w.add("ana", gpus(1), gpus(1)) },
		"time-slicing off": func(w *world) {
			w.do(&fsm.SetScheduling{TimeSlicing: new(false)})
			w.add("ana", resumable(gpus(1)), gpus(1))
		},
		"higher priority": func(w *world) {
			s := resumable(gpus(1))
			s.Priority = fsm.High
			w.add("ana", s, gpus(1))
		},
		"for its own sweep": func(w *world) {
			w.submit(resumable(gpus(1)), 2)
			w.settle()
		},
		"for a run that needs more": func(w *world) { w.add("ana", resumable(gpus(1)), gpus(2)) },
		"for a run that must wait anyway": func(w *world) {
			s := gpus(1)
			s.After = []uint64{1}
			w.add("ana", resumable(gpus(1)), s)
		},
		"just before its end": func(w *world) { w.add("ana", resumable(limited(1, 2*time.Hour+time.Minute)), gpus(1)) },
		"on a reserved machine": func(w *world) {
			w.add("ana", resumable(gpus(1)))
			w.do(&fsm.Reserve{Nodes: []string{"gpu1"}, From: epoch.Add(time.Hour), To: epoch.Add(9 * time.Hour), For: "ana"})
			w.add("bob", gpus(1))
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := trainingLab(t, 1)
			prepare(w)
			w.wait(2 * time.Hour)
			w.wantAsked(nil)
			w.wantRunning(1)
		})
	}
}

func TestARequestIsWithdrawnOrPassedOn(t *testing.T) {
	w := trainingLab(t, 2)
	w.add("ana", resumable(gpus(1)), gpus(1))
	w.wait(time.Hour)
	w.add("bob", gpus(1), gpus(1))
	w.wantAsked(map[uint64]uint64{1: 3})
	w.do(&fsm.Cancel{Experiments: []uint64{3}})
	w.settle()
	w.wantAsked(map[uint64]uint64{1: 4})
	w.end(2, fsm.ClassCompleted)
	w.settle()
	w.wantRunning(1, 4)
	w.wantAsked(nil)
}

// The paused run is first in the queue and needs no memory, while the GPU still reports its memory
// as used.
func TestTheFreedGPUGoesToTheWaitingRun(t *testing.T) {
	w := trainingLab(t, 1)
	w.do(&fsm.SetScheduling{Order: fsm.OrderSubmitted})
	needy := gpus(1)
	needy.Device.Memory = 20 * gib
	w.add("ana", resumable(gpus(1)), needy)
	w.card("gpu1-0", func(h *sched.GPUHealth) { h.MemoryUsed = 15 * gib })
	w.wait(time.Hour)
	w.pause(1)
	w.wait(2 * time.Second)
	w.wantRunning()
	w.card("gpu1-0", func(h *sched.GPUHealth) { h.MemoryUsed = 0 })
	w.settle()
	w.wantRunning(2)
}

func TestAPauseInVainIsNotRepeatedAtOnce(t *testing.T) {
	w := trainingLab(t, 1)
	needy := gpus(1)
	needy.Device.Memory = 20 * gib
	w.add("ana", resumable(gpus(1)), needy)
	w.card("gpu1-0", func(h *sched.GPUHealth) { h.MemoryUsed = 15 * gib })
	w.wait(time.Hour)
	w.pause(1)
	w.wait(w.plan().Wake)
	w.wantRunning(1)
	w.wait(2 * slice)
	w.wantAsked(nil)
}

func TestTheRunThatSavesNextIsAsked(t *testing.T) {
	w := trainingLab(t, 3)
	w.add("ana", resumable(gpus(1)), resumable(gpus(1)), resumable(gpus(1)))
	for minute := 10; minute <= 120; minute += 10 {
		w.wait(10 * time.Minute)
		if minute%60 == 0 {
			w.save(2)
		}
		w.save(3)
	}
	w.add("bob", gpus(1))
	w.wantAsked(map[uint64]uint64{3: 4})
}

func TestARunThatNeverSavesBlocksNobody(t *testing.T) {
	w := trainingLab(t, 3)
	w.add("ana", resumable(gpus(1)), resumable(gpus(1)), resumable(gpus(1)))
	w.wait(time.Hour)
	w.add("bob", gpus(1))
	w.wantAsked(map[uint64]uint64{1: 4})
	w.wait(w.plan().Wake)
	w.wantAsked(map[uint64]uint64{1: 4, 2: 4})
	w.wait(w.plan().Wake)

	// Two runs save at the same moment, and only the first is paused.
	a := w.current(2)
	w.do(&fsm.ConfirmPause{Token: a.Token, Node: a.Node})
	if w.tryPause(3) {
		t.Error("two runs were paused for one GPU")
	}
	w.pause(2)
	w.wantRunning(1, 3, 4)
	w.wantAsked(nil)
}

func TestALargeRunKeepsTheGPUsThatItHasFreed(t *testing.T) {
	for name, c := range map[string]struct {
		sizes []int
		large fsm.Spec
	}{"one machine": {[]int{2}, gpus(2)}, "gang": {[]int{1, 1}, gang(2, 1)}} {
		t.Run(name, func(t *testing.T) {
			w := trainingLab(t, c.sizes...)
			w.add("ana", resumable(gpus(1)), resumable(gpus(1)))
			w.wait(time.Hour)
			w.add("bob", c.large)
			w.wantAsked(map[uint64]uint64{1: 3, 2: 3})
			w.pause(1)
			w.wait(20 * time.Minute)
			w.wantRunning(2)

			// The other run does not save, so the first continues and is left alone until it does.
			w.wait(time.Hour)
			w.wantRunning(1, 2)
			w.wait(3 * time.Hour)
			w.wantAsked(map[uint64]uint64{2: 3})
			w.pause(2, 1)
			w.wantRunning(3)
		})
	}
}

func TestPausesForALargeRunAreTimedToCoincide(t *testing.T) {
	w := trainingLab(t, 2)
	w.add("ana", resumable(gpus(1)), resumable(gpus(1)))
	for minute := 5; minute <= 60; minute += 5 {
		w.wait(5 * time.Minute)
		if minute%20 == 0 {
			w.save(2)
		}
		w.save(1)
	}
	w.add("bob", gpus(2))
	for range 3 {
		w.wantAsked(map[uint64]uint64{2: 3})
		w.wait(5 * time.Minute)
		w.save(1)
	}
	w.wait(time.Second)
	w.wantAsked(map[uint64]uint64{1: 3, 2: 3})
}

func TestAPauseFreesReservedMemory(t *testing.T) {
	w := trainingLab(t, 3)
	hungry := gpus(1)
	hungry.Memory = 70 * gib
	w.add("ana", resumable(gpus(1)), resumable(hungry))
	w.wait(time.Hour)
	w.add("bob", hungry)
	w.wantAsked(map[uint64]uint64{2: 3})
	w.pause(2)
	w.wantRunning(1, 3)
}

func TestFewRunsOfAUserOvertakeWithoutBeingResumable(t *testing.T) {
	w := trainingLab(t, 4)
	w.add("ana", slices.Repeat([]fsm.Spec{resumable(gpus(1))}, 4)...)
	w.wait(time.Hour)
	w.add("ana", gpus(1), gpus(1), gpus(1))
	w.wantAsked(map[uint64]uint64{1: 5, 2: 6})
	w.pause(1, 2)
	w.wait(time.Minute)
	w.wantAsked(nil)

	// A run that is known to be short needs no benefit of the doubt.
	w.add("ana", limited(1, 5*time.Minute))
	w.wantAsked(map[uint64]uint64{3: 8})
}

func TestOmittingTheTimeLimitNeverRanksBetter(t *testing.T) {
	for _, spec := range []func(fsm.Spec) fsm.Spec{resumable, func(s fsm.Spec) fsm.Spec { return s }} {
		w := trainingLab(t)
		w.join(gpuNode("gpu1", 0, "RTX", 24*gib))
		w.add("ana", spec(gpus(1)), spec(limited(1, time.Minute)), spec(limited(1, 8*time.Hour)), spec(limited(1, 100*time.Hour)))
		v := w.state.View()
		ranker := v.Ranker()
		for _, service := range []time.Duration{0, slice, 5 * time.Hour} {
			contender := func(id uint64) fsm.Contender {
				c := v.Queued(v.Experiment(id)).Contender()
				return fsm.Contender{Experiment: c.Experiment, Submission: c.Submission, Forecast: c.Forecast, Service: service}
			}
			for id, now := uint64(2), epoch.Add(service); id <= 4; id++ {
				with, without := contender(id), contender(1)
				if ranker.Rank(with, now) > ranker.Rank(without, now) || ranker.RankIfResumable(with, now) > ranker.RankIfResumable(without, now) {
					t.Errorf("after %s, experiment %d ranks worse for having a limit", service, id)
				}
			}
		}
	}
}

func TestResumableRunsBorrowIdleGPUsBeyondTheLimit(t *testing.T) {
	w := trainingLab(t, 3)
	w.do(&fsm.SetLimit{Limit: fsm.Limit{GPUs: new(int64(1))}})
	w.add("ana", resumable(gpus(1)))
	w.add("bob", gpus(1), gpus(1))
	w.add("ana", resumable(gpus(1)))
	w.wantRunning(1, 2, 4)
	if w.current(1).Borrowed || !w.current(4).Borrowed {
		t.Error("exactly the run beyond the limit must have borrowed its GPU")
	}

	// It gives the GPU back before any other run, and whatever the rank and priority.
	w.wait(time.Hour)
	low := gpus(1)
	low.Priority = fsm.Low
	w.add("kim", low)
	w.wantAsked(map[uint64]uint64{4: 5})

	// A run that never saves cannot keep it.
	w.wait(time.Hour)
	if w.current(4).Preempting.IsZero() {
		t.Fatal("the borrowed GPU was not reclaimed")
	}
	w.end(4, fsm.ClassPreempted)
	w.settle()
	w.wantRunning(1, 2, 5)
	w.end(5, fsm.ClassCompleted)
	w.settle()
	w.wantRunning(1, 2)
}

func TestAUserAtTheLimitPausesTheirOwnRun(t *testing.T) {
	w := trainingLab(t, 2)
	w.do(&fsm.SetLimit{Limit: fsm.Limit{GPUs: new(int64(1))}})
	w.add("bob", resumable(gpus(1)))
	w.add("ana", resumable(gpus(1)))
	w.wait(time.Hour)
	w.add("ana", gpus(1))
	w.wantAsked(map[uint64]uint64{2: 3})
	w.pause(2)
	w.wantRunning(1, 3)
}

func TestAResumableRunBackfillsReservedGPUs(t *testing.T) {
	w := trainingLab(t, 2)
	w.add("ana", gpus(1))
	w.add("bob", gpus(2))
	w.add("kim", resumable(gpus(1)))
	w.wantRunning(1, 3)
	w.wait(time.Hour)
	w.wantAsked(nil)
	w.end(1, fsm.ClassCompleted)
	w.settle()
	w.wantAsked(map[uint64]uint64{3: 2})
	w.pause(3)
	w.wantRunning(2)
}

func TestNoResumableRunEndangersAPromisedStart(t *testing.T) {
	w := trainingLab(t, 2)
	w.add("ana", limited(1, 5*time.Hour))
	w.add("bob", gpus(2))
	w.add("kim", resumable(gpus(1)))
	w.wantRunning(1)
	if sched.Why(w.input(), 2).StartsBy.IsZero() {
		t.Error("the large run has no latest start")
	}
}

func TestEstimatesIncludePauses(t *testing.T) {
	w := trainingLab(t, 1)
	w.add("ana", resumable(limited(1, 10*time.Hour)), limited(1, 10*time.Minute))
	about := func(what string, e sched.Estimate, want time.Duration) {
		t.Helper()
		if got := e.Expected.Sub(epoch); !e.Known() || got < want || got > want+5*time.Minute {
			t.Errorf("%s = %+v, want about %s after the beginning", what, e, want)
		}
	}
	o := sched.Predict(w.input())
	about("the short run's start", o.Starts[2], slice)
	about("the long run's end", o.Ends[1], 10*time.Hour+10*time.Minute)
	if line := o.GPUs["gpu1-0"]; len(line) != 3 || !line[0].Pauses || line[1].Experiment != 2 || !line[2].Paused {
		t.Errorf("timeline = %+v, want the long run before and after the short one", line)
	}
	w.wait(slice)
	w.pause(1)
	about("the long run's continuation", sched.Predict(w.input()).Starts[1], slice+10*time.Minute)
}
