package sched_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/forecast"
	"github.com/deveronica/cvlab/fsm/sched"
)

// oneMachine returns a cluster of one machine, gpu1.
func oneMachine(t *testing.T, gpus int) *world {
	w := newWorld(t)
	w.join(gpuNode("gpu1", gpus, "RTX", 24*gib))
	return w
}

// program returns the spec of a program with one GPU.
func program(name string) fsm.Spec {
	s := gpus(1)
	s.Command = []string{name}
	return s
}

// launch submits an experiment, plans, and returns its ID.
func (w *world) launch(s fsm.Spec) uint64 {
	w.t.Helper()
	id := w.submit(s, 1)[0]
	w.settle()
	return id
}

// runThrough runs a spec to its end once for each duration.
func (w *world) runThrough(s fsm.Spec, durations ...time.Duration) {
	w.t.Helper()
	for _, d := range durations {
		id := w.launch(s)
		w.now = w.now.Add(d)
		w.end(id, fsm.ClassCompleted)
	}
}

// reach reports the progress of a running experiment.
func (w *world) reach(id uint64, fraction float64) {
	w.t.Helper()
	a := w.current(id)
	w.do(&fsm.Measure{Node: a.Node, Runs: []fsm.Measured{{Token: a.Token, Results: fsm.Results{Fraction: fraction}}}})
}

func (w *world) changeHealth(node string, change func(*sched.Health)) {
	h := w.health[node]
	change(&h)
	w.health[node] = h
}

// expectIn checks that an estimate's expected time is d from now, give or take a second.
func (w *world) expectIn(e sched.Estimate, d time.Duration) {
	w.t.Helper()
	if !e.Known() || (e.Expected.Sub(w.now)-d).Abs() > time.Second {
		w.t.Fatalf("got %+v at %s, want a time in %s", e, w.now, d)
	}
}

// expectUnknown checks that an estimate has no time, and why.
func (w *world) expectUnknown(e sched.Estimate, code string) {
	w.t.Helper()
	if e != (sched.Estimate{Basis: e.Basis, Overrun: code == "plan.unknown_overrun"}) || e.Basis.Code() != code {
		w.t.Fatalf("got %+v, want no time because of %s", e, code)
	}
}

func repeated(d time.Duration, n int) (all []time.Duration) {
	for range n {
		all = append(all, d)
	}
	return all
}

func TestRunningSiblingsPaceASweep(t *testing.T) {
	w := oneMachine(t, 4)
	s := program("train")
	w.runThrough(s, repeated(5*time.Second, 8)...)
	s.MaxParallel = 3
	ids := w.submit(s, 8)
	w.settle()

	// Without progress, the siblings' age at least disproves the program's history.
	w.now = w.now.Add(19 * time.Minute)
	w.do(&fsm.SetScheduling{Packing: new(false)}) // advances the state's time
	if o := sched.Predict(w.input()); o.Starts[ids[7]].Known() || o.Sweeps[ids[0]].Known() {
		t.Errorf("the last run starts %+v, and the sweep ends %+v", o.Starts[ids[7]], o.Sweeps[ids[0]])
	}

	for _, id := range ids[:3] {
		w.reach(id, 0.95)
	}
	o := sched.Predict(w.input())
	w.expectIn(o.Ends[ids[0]], time.Minute)
	w.expectIn(o.Starts[ids[3]], time.Minute)
	w.expectIn(o.Starts[ids[7]], 21*time.Minute)
	w.expectIn(o.Sweeps[ids[0]], 41*time.Minute)
}

func TestALongSweepIsExtrapolated(t *testing.T) {
	w := oneMachine(t, 2)
	ids := w.submit(program("train"), 2000)
	w.settle()
	w.now = w.now.Add(time.Minute)
	w.reach(ids[0], 0.5)
	o := sched.Predict(w.input())
	if left := o.Sweeps[ids[0]].Expected.Sub(w.now); (left - 2000*time.Minute).Abs() > 20*time.Minute {
		t.Errorf("1,000 rounds of two minutes take %s", left)
	}
	if last := o.Starts[ids[1999]]; last.Known() {
		t.Errorf("a run beyond the look-ahead starts %+v", last)
	}
}

func TestWeakHistoryGivesNoTime(t *testing.T) {
	const m = time.Minute
	for _, c := range []struct {
		name    string
		earlier string
		took    []time.Duration
		limit   time.Duration
		want    time.Duration // 0 for unknown
	}{
		{"the user's other programs", "other", repeated(30*time.Second, 10), 0, 0},
		{"the user's other programs, and a limit", "other", repeated(30*time.Second, 10), 90 * m, 90 * m},
		{"an erratic program", "train", []time.Duration{m, 30 * m, 600 * m}, 0, 0},
		{"a steady program", "train", []time.Duration{25 * m, 30 * m, 40 * m}, 0, 30 * m},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := oneMachine(t, 1)
			w.runThrough(program(c.earlier), c.took...)
			s := program("train")
			s.TimeLimit = fsm.Duration(c.limit)
			running, waiting := w.launch(s), w.launch(program("next"))
			end := *sched.Why(w.input(), running).End
			start := *sched.Why(w.input(), waiting).Estimate
			if c.want == 0 {
				w.expectUnknown(end, "plan.unknown_length")
				w.expectUnknown(start, "plan.unknown_others")
				return
			}
			w.expectIn(end, c.want)
			w.expectIn(start, c.want)
		})
	}
}

func TestTroubledRunsHaveNoEnd(t *testing.T) {
	for _, c := range []struct {
		name, end, start string
		change           func(*world, uint64)
	}{
		{"overrun", "plan.unknown_overrun", "plan.unknown_overrun", func(w *world, _ uint64) { w.now = w.now.Add(20 * time.Minute) }},
		{"stalled", "plan.unknown_stalled", "plan.unknown_stalled", func(w *world, id uint64) {
			w.changeHealth("gpu1", func(h *sched.Health) { h.Stalled = []fsm.Token{w.current(id).Token} })
		}},
		{"silent", "plan.unknown_stalled", "plan.unknown_stalled", func(w *world, id uint64) {
			w.changeHealth("gpu1", func(h *sched.Health) { h.Runs = map[uint64]sched.RunHealth{id: {Silent: true}} })
		}},
		{"offline", "plan.unknown_offline", "plan.unknown_blocked", func(w *world, _ uint64) {
			w.changeHealth("gpu1", func(h *sched.Health) { h.Heard = time.Minute })
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := oneMachine(t, 1)
			ids := w.submit(program("train"), 2)
			w.settle()
			w.now = w.now.Add(10 * time.Minute)
			w.reach(ids[0], 0.5)
			w.expectIn(sched.Predict(w.input()).Sweeps[ids[0]], 30*time.Minute)

			c.change(w, ids[0])
			o := sched.Predict(w.input())
			w.expectUnknown(o.Ends[ids[0]], c.end)
			w.expectUnknown(o.Sweeps[ids[0]], c.end)
			w.expectUnknown(o.Starts[ids[1]], c.start)
			if span := o.GPUs["gpu1-0"][0]; !span.To.IsZero() {
				t.Errorf("the timeline ends it: %+v", span)
			}
		})
	}
}

func TestSmokeTestsDoNotPredictALongRunForLong(t *testing.T) {
	w := oneMachine(t, 1)
	w.runThrough(program("train"), repeated(time.Second, 3)...)
	long, waiting := w.launch(program("train")), w.launch(program("next"))
	w.now = w.now.Add(20 * time.Second)
	start := *sched.Why(w.input(), waiting).Estimate
	w.expectUnknown(start, "plan.unknown_overrun")
	if got, want := start.Basis.String(), "run 4 is taking far longer than expected, no estimate"; long != 4 || got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSmokeTestsDoNotPredictManyEpochs(t *testing.T) {
	w := oneMachine(t, 1)
	w.runThrough(program("train"), repeated(40*time.Second, 3)...)
	id := w.launch(program("train"))
	w.expectIn(sched.Predict(w.input()).Ends[id], 40*time.Second)
	w.changeHealth("gpu1", func(h *sched.Health) { h.Runs = map[uint64]sched.RunHealth{id: {EpochsLeft: 399}} })
	w.expectUnknown(sched.Predict(w.input()).Ends[id], "activity.pace_unknown")
}

func TestTheMachinesMeasurementIsPreferred(t *testing.T) {
	w := oneMachine(t, 1)
	id := w.submit(program("train"), 2)[0]
	w.settle()
	w.now = w.now.Add(30 * time.Minute) // including 20 minutes of setup
	w.reach(id, 0.1)
	speed := forecast.Speed{Fraction: 0.1, Since: time.Minute, Whole: 100 * time.Minute}
	w.changeHealth("gpu1", func(h *sched.Health) { h.Runs = map[uint64]sched.RunHealth{id: {Speed: speed, Epochs: 9}} })
	o := sched.Predict(w.input())
	w.expectIn(o.Ends[id], 89*time.Minute)
	w.expectIn(o.Sweeps[id], (89+119)*time.Minute)
	if got := o.Ends[id].Basis.String(); got != "median of 9 earlier epochs" {
		t.Errorf("the basis is %q", got)
	}
}

func TestWorkBeforeAResumeCounts(t *testing.T) {
	const m = time.Minute
	for _, c := range []struct {
		name      string
		resumable bool
		saveAt    time.Duration // 0 for no published checkpoint
		want      time.Duration
	}{
		{"from its own files", true, 0, 60 * m},
		{"from a checkpoint", false, 30 * m, 70 * m},
		{"from the start", false, 0, 100 * m},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := oneMachine(t, 1)
			s := program("train")
			s.Resumable = &c.resumable
			id := w.launch(s)
			first := w.current(id)
			start := &fsm.Start{Node: "gpu1", BootID: "boot", Restored: &fsm.Restored{Token: first.Token}}
			if c.saveAt > 0 {
				w.now = epoch.Add(c.saveAt)
				start.Resumed = &fsm.Resumed{Token: first.Token, Seq: 1}
				w.do(&fsm.Publish{Token: first.Token, Node: "gpu1", Seq: 1, Path: "last.pt", Files: 1, Size: 1, Digest: strings.Repeat("0", 64)})
			}
			w.now = epoch.Add(40 * m)
			w.reach(id, 0.4)
			w.end(id, fsm.ClassPreempted)
			w.now = w.now.Add(time.Hour)
			w.expectIn(sched.Predict(w.input()).GPUs["gpu1-0"][0].End, c.want)

			w.carry(w.plan().Assignments)
			w.expectIn(*sched.Why(w.input(), id).End, c.want)
			start.Token = w.current(id).Token
			w.do(start)
			w.now = w.now.Add(5 * m)
			w.expectIn(*sched.Why(w.input(), id).End, c.want-5*m)

			// The first report shows that it has started over after all.
			w.reach(id, 0.05)
			w.expectIn(*sched.Why(w.input(), id).End, 95*m)
		})
	}
}

// The machine with the most free GPUs is not the one that becomes free first.
func TestWhyNamesThePlannedMachineAndPosition(t *testing.T) {
	w := oneMachine(t, 4)
	w.join(gpuNode("gpu2", 4, "RTX", 24*gib))
	for node, s := range []fsm.Spec{limited(2, 88*time.Minute), limited(4, 56*time.Minute)} {
		s.Device.Node = []string{"gpu1", "gpu2"}[node]
		w.launch(s)
	}
	blocked := gpus(1)
	blocked.After = []uint64{1}
	blocked.Priority = fsm.High
	w.submit(blocked, 3)
	id := w.launch(limited(4, time.Hour))

	x := sched.Why(w.input(), id)
	w.expectIn(*x.Estimate, 56*time.Minute)
	if want := "4 more free GPUs on gpu2, when run 2 finishes"; x.Start.String() != want || !strings.HasSuffix(x.Estimate.Basis.String(), "planned on gpu2") {
		t.Errorf("got %q and %q, want %q", x.Start, x.Estimate.Basis, want)
	}
	if x.Line != 4 || w.state.View().Position(id) != 4 {
		t.Errorf("it is at %d in line and at %d in the queue", x.Line, w.state.View().Position(id))
	}
}

func TestAvailabilityAndPreview(t *testing.T) {
	const m = time.Minute
	w := oneMachine(t, 4)
	for _, limit := range []time.Duration{10 * m, 20 * m, 25 * m} {
		w.launch(limited(1, limit))
	}
	want := []sched.Availability{{GPUs: 1}, {GPUs: 2, At: epoch.Add(10 * m)}, {GPUs: 4, At: epoch.Add(25 * m)}}
	if diff := cmp.Diff(want, sched.Predict(w.input()).Free); diff != "" {
		t.Error(diff)
	}
	if start := sched.Preview(w.input(), "bob", new(gpus(1)), 1).Start; start != (sched.Estimate{}) {
		t.Errorf("a run that starts now waits until %+v", start)
	}
	w.expectIn(sched.Preview(w.input(), "bob", new(gpus(1)), 3).Start, 10*m)

	large := limited(4, time.Hour)
	preview := sched.Preview(w.input(), "ana", &large, 1).Start
	w.expectIn(preview, 25*m)
	id := w.launch(large)
	w.expectIn(*sched.Why(w.input(), id).Estimate, 25*m)
	// The idle GPU is now reserved for that run.
	if diff := cmp.Diff([]sched.Availability{{GPUs: 4, At: epoch.Add(85 * m)}}, sched.Predict(w.input()).Free); diff != "" {
		t.Error(diff)
	}
}

func TestRangesAllowForLaterSubmissions(t *testing.T) {
	const m = time.Minute
	for _, c := range []struct {
		name   string
		change func(*fsm.Spec)
		latest time.Duration
	}{
		{"an ordinary run", func(*fsm.Spec) {}, 130 * m},
		{"a high priority", func(s *fsm.Spec) { s.Priority = fsm.High }, 60 * m},
		{"a promised start", func(s *fsm.Spec) { s.Device.Count = 2 }, 63 * m},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := oneMachine(t, 2)
			w.launch(limited(2, time.Hour))
			s := limited(1, time.Hour)
			c.change(&s)
			id := w.launch(s)
			e := *sched.Why(w.input(), id).Estimate
			w.expectIn(e, time.Hour)
			if !e.Latest.Equal(epoch.Add(c.latest)) {
				t.Errorf("the latest start is in %s, want %s", e.Latest.Sub(epoch), c.latest)
			}
		})
	}
}

func TestAMereUpperBoundIsNoEstimate(t *testing.T) {
	w := oneMachine(t, 2)
	w.launch(limited(1, 48*time.Hour))
	w.launch(gpus(1))
	id := w.launch(gpus(1))
	w.expectUnknown(*sched.Why(w.input(), id).Estimate, "plan.unknown_others")
}

func TestAPauseIsForecast(t *testing.T) {
	const m = time.Minute
	w := oneMachine(t, 1)
	s := program("train")
	s.Resumable = new(true)
	long := w.launch(s)
	w.now = w.now.Add(10 * m)
	w.reach(long, 0.01)
	w.by = "bob"
	short := w.launch(limited(1, 5*m))

	// The slice ends in 20 minutes, and a checkpoint is assumed to take one more.
	o := sched.Predict(w.input())
	w.expectIn(o.Starts[short], 21*m)
	w.expectIn(o.Ends[long], (990+5)*m)
	if line := o.GPUs["gpu1-0"]; len(line) != 3 || !line[0].Pauses || !line[2].Paused || line[2].Experiment != long {
		t.Fatalf("the timeline is %+v", line)
	}

	w.now = w.now.Add(20 * m)
	w.reach(long, 0.03)
	token := w.current(long).Token
	w.do(&fsm.RequestPause{Token: token, Experiment: short})
	w.do(&fsm.ConfirmPause{Token: token, Node: "gpu1"})
	w.end(long, fsm.ClassPaused)
	w.settle()
	o = sched.Predict(w.input())
	w.expectIn(o.Starts[long], 5*m)
	w.expectIn(o.GPUs["gpu1-0"][1].End, (5+970)*m)
}

func TestADistantReservationIsNotShownOnGPUs(t *testing.T) {
	w := oneMachine(t, 1)
	from := epoch.Add(11 * time.Hour)
	w.do(&fsm.Reserve{Nodes: []string{"gpu1"}, From: from, To: from.Add(time.Hour), For: "bob"})
	if kept := sched.KeptGPUs(w.input()); len(kept) > 0 {
		t.Errorf("11 hours ahead: %+v", kept)
	}
	w.now = from.Add(-time.Hour)
	if kept := sched.KeptGPUs(w.input())["gpu1-0"]; kept.User != "bob" {
		t.Errorf("one hour ahead: %+v", kept)
	}
}

// In a random lab, ranges are ordered and never in the past, an unknown time has a reason, and Why
// agrees with Predict.
func TestEstimatesAreConsistent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := drawLab(t)
		for range l.draw(1, 12) {
			l.add(func(s *fsm.Spec) {
				s.TimeLimit *= fsm.Duration(l.draw(0, 2))
				s.Resumable = new(l.draw(0, 1) == 1)
			})
			l.pass(tick * time.Duration(l.draw(0, 2)))
			for a := range l.state.View().Open("") {
				if l.draw(0, 2) == 0 {
					l.reach(a.Experiment, float64(l.draw(1, 100))/100)
				}
			}
		}
		l.now = l.now.Add(tick * time.Duration(l.draw(0, 12))) // some runs are now overdue
		in := l.input()
		o := sched.Predict(in)
		for e := range in.View.Experiments() {
			if e.Status.Ended() {
				continue
			}
			x := sched.Why(in, e.ID)
			got := x.Estimate
			want := o.Starts[e.ID]
			if e.Status == fsm.Running {
				got = x.End
				want = o.Ends[e.ID]
			}
			switch {
			case *got != want:
				t.Fatalf("experiment %d: Why has %+v, Predict %+v", e.ID, *got, want)
			case got.Basis.IsZero(), !got.Known() && (!got.Earliest.IsZero() || !got.Latest.IsZero()):
				t.Fatalf("experiment %d: %+v", e.ID, *got)
			case got.Known() && (got.Overrun || got.Earliest.Before(l.now) || got.Expected.Before(got.Earliest)),
				got.Known() && !got.Latest.IsZero() && got.Latest.Before(got.Expected):
				t.Fatalf("experiment %d at %s: %+v", e.ID, l.now, *got)
			}
		}
		for i, free := range o.Free[min(1, len(o.Free)):] {
			if before := o.Free[i]; free.GPUs <= before.GPUs || free.At.Before(before.At) || free.At.Before(l.now) {
				t.Fatalf("at %s: %+v", l.now, o.Free)
			}
		}
	})
}
