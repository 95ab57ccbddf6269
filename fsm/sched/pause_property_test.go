package sched_test

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

// slicedLab is a busyLab whose resumable runs save at regular intervals, or never.
type slicedLab struct {
	*busyLab
	saveEvery map[uint64]int // in ticks; 0 for never
	pauses    int
}

func (l *slicedLab) addRun(quota int) {
	id := l.add(func(s *fsm.Spec) {
		s.TimeLimit = 0
		s.Priority = []fsm.Priority{fsm.Normal, fsm.Normal, fsm.Normal, fsm.Low, fsm.High, fsm.Urgent}[l.draw(0, 5)]
		s.Device.Nodes = min(s.Device.Nodes, quota/s.Device.Count)
		s.Resumable = new(l.draw(0, 3) > 0)
	})
	l.takes[id] *= time.Duration(l.draw(1, 4))
	l.saveEvery[id] = []int{1, 1, 1, 2, 5, 0}[l.draw(0, 5)]
}

// step advances the time by a tick. A paused run keeps its work, and a preempted one loses it.
func (l *slicedLab) step() {
	l.now = l.now.Add(tick)
	for e := range l.state.View().ByStatus(fsm.Pending) {
		if e.Staging != nil && len(e.Staging.Done) < len(e.Staging.Nodes) && e.ID%4 == 0 { // the other copies time out
			for _, node := range e.Staging.Nodes {
				l.do(&fsm.Stage{Token: e.Token, Nodes: []string{node}, Done: true})
			}
		}
	}
	for _, a := range slices.Collect(l.state.View().Open("")) {
		id := a.Experiment
		ran := a.Age(l.now)
		if id%2 == 0 && a.DiskBytes == 0 {
			l.wrote(id, 20*gib)
		}
		if every := l.saveEvery[id]; ran >= l.takes[id] {
			l.end(id, fsm.ClassCompleted)
		} else if every > 0 && int(ran/tick)%every == 0 && a.Preempting.IsZero() {
			l.save(id)
			if a.Pause != nil && l.tryPause(id) {
				l.takes[id] -= ran
				l.pauses++
			}
		}
	}
	l.pass(0)
}

// With priorities, limits, packing and runs that never save: every plan is accepted and comes to
// rest, no run is asked to pause within its slice, only borrowed GPUs exceed a limit, no run is
// killed that has not agreed to it, and everything finishes.
func TestTimeSlicingOverTime(t *testing.T) {
	pauses := 0
	rapid.Check(t, func(t *rapid.T) {
		l := &slicedLab{busyLab: drawLab(t), saveEvery: map[uint64]int{}}
		quota := l.draw(l.gpus, l.nodes*l.gpus)
		l.do(&fsm.SetLimit{Limit: fsm.Limit{GPUs: new(int64(quota))}})
		const count = 12
		for step := 0; l.state.View().Counts()[fsm.Completed] < count; step++ {
			if step < 2*count && step%2 == 0 {
				l.addRun(quota)
			}
			l.step()
			if step > 2000 {
				t.Fatalf("not all have finished: %v", l.state.View().Counts())
			}
			if step == count {
				sched.Predict(l.input()) // must end although runs of unknown length take turns
			}
			v := l.state.View()
			used := map[string]int{}
			for p := range v.OpenParts() {
				a := p.Attempt
				if !a.Borrowed || a.Backfill == fsm.BackfillPausable {
					used[p.Batch.User] += len(p.GPUs)
				}
				if used[p.Batch.User] > quota {
					t.Fatalf("%s holds more than %d GPUs without borrowing", p.Batch.User, quota)
				}
				if a.Pause != nil && (a.Age(a.Pause.At) < slice || v.Experiment(a.Pause.For).Status != fsm.Pending) {
					t.Fatalf("experiment %d, started at %s, has the request %+v", a.Experiment, a.StartedAt, a.Pause)
				}
			}
		}
		v := l.state.View()
		for e := range v.Experiments() {
			for a := range v.Attempts(e.ID) {
				if spec := v.Spec(e); a.Class == fsm.ClassPreempted && !v.Stoppable(e, spec) && !a.Borrowed && a.Backfill == "" {
					t.Fatalf("experiment %d was preempted: %s", e.ID, a.Message)
				}
			}
		}
		pauses += l.pauses
	})
	if pauses == 0 {
		t.Error("nothing was paused")
	}
}

// New short runs arrive endlessly. A paused training still gets its turns and finishes, in few
// enough slices.
func TestAPausedRunDoesNotStarve(t *testing.T) {
	w := trainingLab(t, 1)
	w.add("ana", resumable(gpus(1)))
	for left := 20 * time.Hour; left > 0; {
		if w.state.View().Counts()[fsm.Pending] < 3 {
			w.add("bob", limited(1, time.Hour))
		}
		w.now = w.now.Add(time.Hour)
		switch a := slices.Collect(w.state.View().Open(""))[0]; {
		case a.Experiment != 1:
			w.end(a.Experiment, fsm.ClassCompleted)
		default:
			left -= time.Hour
			w.settle()
			w.tryPause(1)
		}
		w.settle()
		if w.now.Sub(epoch) > 10*24*time.Hour {
			t.Fatalf("the training still needs %s: %s", left, sched.Reason(w.input(), 1))
		}
	}
	if w.state.View().Experiment(1).Pauses == 0 {
		t.Error("the training was never paused")
	}
}

// Two equal trainings take turns, but ever more rarely.
func TestEqualRunsDoNotThrash(t *testing.T) {
	w := trainingLab(t, 1)
	w.add("ana", resumable(gpus(1)), resumable(gpus(1)))
	pauses := 0
	for w.now.Sub(epoch) < 7*24*time.Hour {
		w.wait(slice)
		if a := slices.Collect(w.state.View().Open(""))[0]; a.Pause != nil {
			w.pause(a.Experiment)
			pauses++
		}
	}
	if pauses < 2 || pauses > 20 {
		t.Errorf("%d pauses in a week, want 2 to 20", pauses)
	}
}
