package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func play(t *testing.T, trace Trace, lab Lab, o Options) Outcome {
	t.Helper()
	outcome, err := Cvlab(t.Context(), trace, lab, o)
	if err != nil {
		t.Fatal(err)
	}
	return outcome
}

// A five-minute test arrives while a training holds the only GPUs.
func TestAPauseCostsTwoMinutes(t *testing.T) {
	const day, m = 24 * time.Hour, time.Minute
	for name, c := range map[string]struct {
		lab       Lab
		options   Options
		resumable bool
		submit    time.Duration
		start     time.Duration // of the test
		pauses    int
	}{
		"at once":                  {Lab{1, 1}, Options{}, true, 125 * m, 126 * m, 1},
		"a gang":                   {Lab{2, 2}, Options{}, true, 125 * m, 126 * m, 1},
		"after the minimum slice":  {Lab{1, 1}, Options{MinSlice: 73 * m}, true, 3 * m, 74 * m, 1},
		"at a periodic checkpoint": {Lab{1, 1}, Options{CheckpointEvery: 20 * m}, true, 125 * m, 141 * m, 1},
		"not resumable":            {Lab{1, 1}, Options{}, false, 125 * m, day, 0},
	} {
		t.Run(name, func(t *testing.T) {
			gpus := c.lab.Nodes * c.lab.GPUs
			trace := Trace{
				{Run: day, GPUs: gpus, User: "ana", Resumable: c.resumable, Progress: true},
				{Submit: c.submit, Run: 5 * m, Limit: 10 * m, GPUs: 1, User: "bob"},
			}
			o := play(t, trace, c.lab, c.options)
			delay := time.Duration(c.pauses) * 7 * m
			if !slices.Equal(o.Starts, []time.Duration{0, c.start}) || !slices.Equal(o.Ends, []time.Duration{day + delay, c.start + 5*m}) {
				t.Errorf("starts %v, ends %v", o.Starts, o.Ends)
			}
			f := Measure(trace, c.lab, o)
			if want := float64(2*c.pauses*gpus) / float64(24*60*gpus+5); f.Pauses != c.pauses || f.Lost < want-1e-9 || f.Lost > want+1e-9 {
				t.Errorf("%d pauses lost %v, want %d and %v", f.Pauses, f.Lost, c.pauses, want)
			}
			if waited := (c.start - c.submit).Seconds(); f.MeanFirstWait != waited/2 || f.MeanDelay != (waited+delay.Seconds())/2 {
				t.Errorf("mean wait until the first start %v, mean delay %v", f.MeanFirstWait, f.MeanDelay)
			}
		})
	}
}

func TestPausesConserveWork(t *testing.T) {
	needs.Slow(t)
	lab := Lab{2, 4}
	trace := Shares{Resumable: 0.8, Progress: 0.7}.Apply(Workload{Jobs: 150, Load: 0.9, Longest: 12 * time.Hour}.Generate(lab, 1), 1)
	o := play(t, trace, lab, Options{})
	for i, j := range trace {
		extra := o.Ends[i] - o.Starts[i] - j.Run
		if o.Starts[i] < j.Submit || (extra != 0 && (!j.Resumable || extra < saveTime)) {
			t.Errorf("job %d, %+v, ran from %s to %s", i, j, o.Starts[i], o.Ends[i])
		}
	}
	if o.Pauses == 0 || o.Lost < 120*float64(o.Pauses) {
		t.Errorf("%d pauses lost %v GPU seconds", o.Pauses, o.Lost)
	}
	// Asking for estimates must not change the schedule.
	again := play(t, trace, lab, Options{Estimates: 0.2})
	if !slices.Equal(o.Ends, again.Ends) || len(again.Estimates) == 0 {
		t.Errorf("with %d estimates, the ends are %v, want %v", len(again.Estimates), again.Ends, o.Ends)
	}
}

// Two small traces vary much more than the thirty used in the manual, so the bound is loose.
func TestTimeSlicingShortensWaitsWithoutLimits(t *testing.T) {
	needs.Slow(t)
	lab := Lab{2, 8}
	w := Workload{Jobs: 400, Load: 0.9, Longest: 48 * time.Hour}
	shares := Shares{Resumable: 0.8, Progress: 0.7}
	traces := []Trace{shares.Apply(w.Generate(lab, 1), 1), shares.Apply(w.Sample(lab, 2), 2)}
	rows, err := Play(t.Context(), traces, lab, Policies(Options{}))
	if err != nil {
		t.Fatal(err)
	}
	ratio := rows[2].Mean(meanWait) / rows[0].Mean(meanWait)
	loss := rows[2].average(lost)
	if t.Logf("mean delay %.2f of EASY's, %.2f %% of GPU time lost", ratio, 100*loss); ratio > 0.6 || loss >= 0.02 {
		t.Fail()
	}
}
