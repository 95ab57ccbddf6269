package sim

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

const small = "submit_s,run_s,gpus,user,limit_s\n0,100,1,ana,100\n1,50,2,bob,50\n2,200,1,kim,200\n3,10.5,1,kim,20\n"

func read(t *testing.T, text string) Trace {
	t.Helper()
	trace, err := ReadTrace(strings.NewReader(text), Lab{1, 2})
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return trace
}

// One GPU is reserved for bob until second 100. Only kim's second job finishes before that.
func TestASmallTrace(t *testing.T) {
	rows, err := Play(t.Context(), []Trace{read(t, small)}, Lab{1, 2}, Policies(Options{}))
	if err != nil {
		t.Fatal(err)
	}
	want := map[string][]float64{"fcfs": {100, 150, 350, 160.5}, "easy": {100, 150, 350, 13.5}, "cvlab": {100, 150, 350, 13.5}}
	for _, r := range rows {
		if got := r.Traces[0].Ends; !slices.Equal(got, want[r.Policy]) {
			t.Errorf("%s: %v, want %v", r.Policy, got, want[r.Policy])
		}
	}
	if f := rows[0].Traces[0]; f.MeanWait != 61.75 || f.LongestWait != 148 || f.SingleWait["kim"] != 74 || f.GPUUse != 410.5/700 {
		t.Errorf("%+v", f)
	}
}

func TestTracesAsPeopleSaveThem(t *testing.T) {
	for _, text := range []string{
		"\ufeff" + strings.ReplaceAll(small, "\n", "\r\n"), strings.ReplaceAll(small, "\n", "\r"), "\n" + small + ",,,,\n \n",
		"sep=;\n" + strings.NewReplacer(",", ";", ".", ",").Replace(small), strings.ReplaceAll(small, ",", "\t"), strings.ReplaceAll(small, ",", ", "),
		"\xff\xfe" + strings.Join(strings.Split(small, ""), "\x00") + "\x00", strings.Replace(small, "gpus", `"GPUs"`, 1),
	} {
		if !slices.Equal(read(t, text), read(t, small)) {
			t.Errorf("%q is read as %v", text, read(t, text))
		}
	}
	for text, want := range map[string]string{
		"": "no jobs", "a,b\n": "line 1: the column submit_s", small + "4,1h,1,ana,\n": "line 6: run_s", small + "4,NaN,1,ana,\n": "line 6: run_s",
		small + "4,1,3,ana,\n": "line 6: 3 GPUs", small + "4,1,0,ana,\n": "line 6: gpus", small + "4,1,1\n": "line 6: user", small + "4,1,000,1,ana,5\n": "line 6: it has 6",
	} {
		if _, err := ReadTrace(strings.NewReader(text), Lab{1, 2}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

func TestOptionalColumns(t *testing.T) {
	const header = "\ufeffProgress,submit_s,run_s,gpus,user,limit_s, resumable\r\n"
	trace := read(t, header+"1,0,9,1,ana,,0\r\n0,0,8,1,ana,,0\r\n,0,7,1,ana,,1\r\nTRUE,1,6,1,ana,,1.0\r\nno,2,5,1,ana\r\n")
	var got [][2]bool
	for _, j := range trace {
		got = append(got, [2]bool{j.Progress, j.Resumable})
	}
	if want := [][2]bool{{true, false}, {false, false}, {false, true}, {true, true}, {false, false}}; !slices.Equal(got, want) {
		t.Errorf("progress and resumable are %v, want %v", got, want)
	}
	if sweep := trace.submissions()[0]; !slices.Equal(sweep, []int{0, 1}) {
		t.Errorf("the first sweep has the jobs %v", sweep)
	}
	for row, want := range map[string]string{"0.7,0,9,1,ana,,0": `line 2: progress is "0.7": write 0 or 1`, "1,0,9,1,ana,,2": `line 2: resumable is "2"`} {
		if _, err := ReadTrace(strings.NewReader(header+row), Lab{1, 2}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", row, err, want)
		}
	}
}

// possible checks that no job starts before its submission and that GPU use never exceeds the lab's
// capacity.
func possible(t *testing.T, trace Trace, lab Lab) {
	t.Helper()
	for _, p := range Policies(Options{}) {
		o, err := p.play(t.Context(), trace, lab)
		if err != nil {
			t.Fatal(err)
		}
		if o.Lost > 0 {
			continue // the jobs did not run in one piece
		}
		ends := o.Ends
		for i, j := range trace {
			start := ends[i] - j.Run
			used := 0
			for k, other := range trace {
				if ends[k]-other.Run <= start && start < ends[k] {
					used += other.GPUs
				}
			}
			if start < j.Submit || used > lab.Nodes*lab.GPUs {
				t.Fatalf("%s: job %d starts at %s, with %d GPUs in use", p.Name, i, start, used)
			}
		}
	}
}

func FuzzTrace(f *testing.F) {
	f.Add(small)
	f.Add("submit_s,run_s,gpus,user,limit_s,resumable,progress\n0,90000,4,a,,1,1\n7000,0,1,b,,1,1\n7000,60,2,b,,0,1\n")
	f.Add("user;gpus;limit_s;run_s;submit_s\n김;4;;0;1700000009\nb;2;5;9;1700000000\nb;4;0;7;1700000000\n")
	f.Fuzz(func(t *testing.T, text string) {
		if trace, err := ReadTrace(strings.NewReader(text), Lab{2, 2}); err == nil {
			possible(t, trace, Lab{2, 2})
		}
	})
}

func TestThePlannerDoesNotSeeRunTimes(t *testing.T) {
	lab := Lab{2, 4}
	trace := Workload{Jobs: 200, Load: 0.9, Longest: time.Hour, Sweeps: 0.02}.Generate(lab, 1)
	possible(t, trace, lab)
	first, err := Cvlab(t.Context(), trace, lab, Options{})
	if err != nil {
		t.Fatal(err)
	}
	// Double the run time of every job that is unfinished at some moment. The schedule up to that
	// moment must not change.
	moment := trace[150].Submit
	longer := slices.Clone(trace)
	for i := range longer {
		if first.Ends[i] > moment {
			longer[i].Run = longer[i].Limit
		}
	}
	other, err := Cvlab(t.Context(), longer, lab, Options{})
	if err != nil {
		t.Fatal(err)
	}
	for i := range trace {
		if start := first.Starts[i]; start <= moment && start != other.Starts[i] {
			t.Errorf("job %d starts at another time", i)
		}
	}
}

// Virtual time yields the same figures on every machine. Six traces vary more than the thirty used
// in the manual, so the bounds are loose.
func TestPeopleWaitLessThanWithEASY(t *testing.T) {
	needs.Slow(t)
	var traces []Trace
	for seed := range uint64(6) {
		traces = append(traces, Workload{Jobs: 1500, Load: 0.8, Longest: 48 * time.Hour, Sweeps: 0.02}.Generate(Lab{4, 8}, seed))
	}
	rows, err := Play(t.Context(), traces, Lab{4, 8}, Policies(Options{}))
	if err != nil {
		t.Fatal(err)
	}
	ratio := func(figure func(Figures) float64) float64 { return rows[2].Mean(figure) / rows[0].Mean(figure) }
	if wait, slowdown := ratio(func(f Figures) float64 { return f.MeanWait }), ratio(func(f Figures) float64 { return f.Slowdown }); wait > 0.6 || slowdown > 0.5 {
		t.Errorf("mean wait %.2f and slowdown %.2f of EASY's", wait, slowdown)
	}
}

func TestTheErrorOfARatioComesFromItsSpread(t *testing.T) {
	wait := func(f Figures) float64 { return f.MeanWait }
	easy := Row{Traces: []Figures{{MeanWait: 10}, {MeanWait: 100}}}
	if got := (Row{Traces: []Figures{{MeanWait: 5}, {MeanWait: 50}}}).RatioError(easy, wait); got > 1e-9 {
		t.Errorf("half in each trace: error %v", got)
	}
	// The ratios 1/4 and 1 have the geometric mean 1/2, and each is ln 2 away from it.
	if got := (Row{Traces: []Figures{{MeanWait: 2.5}, {MeanWait: 100}}}).RatioError(easy, wait); got < 0.346 || got > 0.347 {
		t.Errorf("a quarter and the same: error %v, want ln 2 / 2", got)
	}
}
