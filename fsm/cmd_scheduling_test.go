package fsm_test

import (
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/forecast"
)

// The integer arithmetic follows the exponential function, both while an attempt runs and after it
// ends.
func TestUsageDecays(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := foundedAs(t, fsm.Newest)
		ran := time.Duration(rapid.IntRange(1, 5e6).Draw(t, "ran")) * time.Second
		ago := time.Duration(rapid.IntRange(0, 5e7).Draw(t, "ago")) * time.Second
		check := func(ago time.Duration) {
			half := fsm.HalfLife.Seconds()
			want := half / math.Ln2 * (math.Exp2(-ago.Seconds()/half) - math.Exp2(-(ago+ran).Seconds()/half))
			if got := l.state.View().Shares(l.now.Add(ago)).GPUTime.Seconds(); math.Abs(got-want) > 0.01 {
				t.Fatalf("%s, %s ago, counts %f s, want %f", ran, ago, got, want)
			}
		}
		token := l.run(l.submitFor("ana", 1, 0), "a", "a-0")
		l.now = l.now.Add(ran)
		check(0)
		l.ok(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassUserError})
		check(ago)
	})
}

func TestForecastsLearn(t *testing.T) {
	const m = time.Minute
	l := foundedAs(t, fsm.Newest)
	expect := func(id uint64, basis forecast.Basis, low, expected, high time.Duration) {
		t.Helper()
		v := l.state.View()
		e := l.experiment(id)
		got := v.Forecaster().Waiting(e, v.Batch(e.Batch))
		if e.Status == fsm.Running {
			got = v.Forecaster().Running(v.Attempt(e.Token), v.Batch(e.Batch), l.now)
		}
		got = forecast.Forecast{Low: got.Low.Round(m), Expected: got.Expected.Round(m), High: got.High.Round(m), Basis: got.Basis}
		if want := (forecast.Forecast{Low: low, Expected: expected, High: high, Basis: basis}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	l.submitFor("ana", 10, 100*m)
	expect(1, forecast.BasisLimit, 10*m, 100*m, 100*m)
	l.runFor(1, 20*m)
	expect(2, forecast.BasisSweep, 10*m, 20*m, 40*m)
	l.runFor(2, 40*m)
	l.runFor(3, 60*m)
	expect(l.submitFor("ana", 1, 0), forecast.BasisProgram, 15*m, 40*m, 80*m)
	// By the fraction of the limit that ana uses.
	expect(l.submitFor("ana", 1, 1000*m), forecast.BasisProgram, 150*m, 400*m, 800*m)
	stranger := l.submitFor("bob", 1, 0)
	expect(stranger, forecast.BasisNone, 6*m, 60*m, 600*m)

	token := l.run(4, "a", "a-1")
	l.now = l.now.Add(50 * m)
	expect(4, forecast.BasisSweep, 0, 10*m, 30*m) // only one of the three took longer than this
	l.ok(&fsm.Measure{Node: "a", Runs: []fsm.Measured{{Token: token, Results: fsm.Results{Fraction: 0.625}}}})
	expect(4, forecast.BasisProgress, 27*m, 30*m, 33*m)
	l.now = l.now.Add(40 * m)
	expect(4, forecast.BasisProgress, 0, 10*m, 10*m) // overdue, capped at its limit

	for id := uint64(5); id < 10; id++ {
		l.runFor(id, 40*m)
	}
	expect(stranger, forecast.BasisProject, 18*m, 40*m, 68*m)
}

func (l *lab) refuses(c fsm.Command, code string) {
	l.t.Helper()
	if r := l.do(c); !r.Refused() || r.Message.Code() != code {
		l.t.Fatalf("%+v is answered by %+v, want %s", c, r, code)
	}
}

func TestSharesOfAGPUAndMoreMemory(t *testing.T) { packingLog(t) }

func packingLog(t *testing.T) [][]byte {
	l := foundedAs(t, fsm.Newest)
	n := machine("b", 3)
	n.Kit = true
	n.GPUs[0].Memory = 24 << 30
	n.GPUs[1].Memory = 48 << 30
	n.GPUs[2].Memory = 80 << 30
	l.ok(&fsm.Admit{Node: n, Access: "j"})
	l.submitFor("ana", 3, 0)
	share := func(id, gib uint64) *fsm.Assign {
		return &fsm.Assign{Experiment: id, Node: "b", GPUs: []string{"b-0"}, Share: gib << 30}
	}
	l.refuses(share(1, 10), "state.cannot_share")
	l.ok(&fsm.SetScheduling{Packing: ptr(true)})
	first := l.ok(share(1, 10)).Token
	second := l.ok(share(2, 10)).Token
	if again := restored(t, snapshot(t, l.state)); len(again.View().Holders("b-0")) != 2 {
		t.Error("a snapshot loses a holder")
	}
	l.refuses(share(3, 5), "state.gpu_held")
	l.ok(&fsm.Finish{Token: first, Node: "b", Class: fsm.ClassGPUOOM})
	l.refuses(share(3, 0), "state.gpu_held") // the neighbor still has its share
	l.refuses(share(1, 10), "state.cannot_share")
	l.ok(&fsm.Start{Token: second, Node: "b", BootID: "boot"})
	l.ok(&fsm.Finish{Token: second, Node: "b", Class: fsm.ClassCompleted, Load: &fsm.GPULoad{Memory: 3 << 30}})
	if v := l.state.View(); v.Forecaster().Memory(v.Batch(1)) != 3<<30 {
		t.Error("the sweep's memory was not learned")
	}
	for _, c := range []struct {
		id   uint64
		gpu  string
		want fsm.Status
	}{{1, "b-0", fsm.Pending}, {1, "b-1", fsm.Failed}, {3, "b-2", fsm.Failed}} {
		// Once, and only if there is a larger GPU.
		l.ok(&fsm.Finish{Token: l.run(c.id, "b", c.gpu), Node: "b", Class: fsm.ClassGPUOOM})
		if e := l.experiment(c.id); e.Status != c.want || e.Failures != 0 {
			t.Errorf("out of memory on %s: %+v", c.gpu, e)
		}
	}
	return l.log
}

// An upgrade counts earlier usage, preserves manual moves, and does not make earlier submissions
// preemptible.
func TestRaiseToScheduling(t *testing.T) { raisedLog(t) }

func raisedLog(t *testing.T) [][]byte {
	l := foundedAs(t, fsm.Version6)
	low := func(s *fsm.Spec) { s.Priority = fsm.Low }
	l.runFor(l.submitFor("ana", 1, 0), time.Hour)
	old := l.run(l.submitFor("ana", 1, 0, low), "a", "a-0")
	l.submitFor("bob", 1, 0)
	l.ok(l.state.View().Move([]uint64{l.submitFor("ana", 1, 0)}, fsm.Top, 0))
	l.ok(&fsm.Raise{Version: fsm.Version7})
	if used := l.state.View().Shares(l.now).People["ana"].GPUTime.Seconds(); used < 3500 || !slices.Equal(l.order(), []uint64{4, 3}) {
		t.Errorf("ana has used %f s, and the queue is %v", used, l.order())
	}
	young := l.run(l.submitFor("ana", 1, 0, low), "a", "a-1")
	urgent := l.submitFor("bob", 1, 0, func(s *fsm.Spec) { s.Priority = fsm.Urgent })
	l.refuses(&fsm.Preempt{Token: old, Experiment: urgent}, "state.not_preemptible")
	l.refuses(&fsm.Preempt{Token: young, Experiment: 3}, "state.not_preemptible")
	l.ok(&fsm.Preempt{Token: young, Experiment: urgent})
	l.ok(&fsm.Finish{Token: young, Node: "a", Class: fsm.ClassPreempted})
	if e := l.experiment(5); e.Status != fsm.Pending || e.Losses+e.Failures != 0 {
		t.Errorf("preempted: %+v", e)
	}
	return l.log
}

func TestReservationsDoNotOverlap(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	hours := func(from, to time.Duration, user string) *fsm.Reserve {
		return &fsm.Reserve{Nodes: []string{"a"}, From: epoch.Add(from * time.Hour), To: epoch.Add(to * time.Hour), For: user}
	}
	first := l.ok(hours(1, 3, "ana")).Reservation
	l.refuses(hours(2, 4, "bob"), "state.reservation_overlaps")
	l.refuses(hours(-2, -1, "bob"), "state.reservation_ends_early")
	l.ok(hours(3, 5, "bob"))
	l.ok(hours(4, 6, "")) // maintenance may overlap
	l.ok(&fsm.Unreserve{ID: first})
	l.ok(hours(2, 3, "bob"))
}
