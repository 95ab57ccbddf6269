package sim

import (
	"cmp"
	_ "embed"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

// philly/README.md describes the data and its sources.
var (
	//go:embed philly/runtimes.csv
	runTimes string
	//go:embed philly/arrivals.csv
	arrivals string
)

const users = 8

// Workload describes a generated trace.
type Workload struct {
	Jobs int
	// Load is the GPU time of all jobs as a fraction of the lab's capacity between the first and
	// the last submission.
	Load float64
	// Longest caps the run times. The longest real ones exceed the length of a trace, which would
	// make its load meaningless.
	Longest time.Duration
	// Sweeps is the fraction of single-GPU submissions that are sweeps of 8 to 40 runs of similar
	// length.
	Sweeps float64
}

// Generate returns a trace in which eight users submit at random times. Each time limit is twice
// the run time, or twice the central run time in a sweep.
func (w Workload) Generate(lab Lab, seed uint64) Trace {
	r := rand.New(rand.NewPCG(seed, 1))
	quantiles := strings.Fields(runTimes)[1:]
	sizes := []int{1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 2, 2, 2, 4, 4, 4, 8, 8}
	var trace Trace
	var at time.Duration
	var work float64
	for len(trace) < w.Jobs {
		at += time.Duration(r.ExpFloat64() * float64(time.Second))
		// A test checks that all of them parse.
		seconds, _ := strconv.Atoi(quantiles[r.IntN(len(quantiles))])
		run := min(w.Longest, time.Duration(seconds)*time.Second)
		j := Job{Submit: at, Run: run, Limit: 2 * run, GPUs: min(lab.GPUs, sizes[r.IntN(len(sizes))]), User: fmt.Sprint("user", 1+r.IntN(users))}
		count := 1
		if j.GPUs == 1 && r.Float64() < w.Sweeps {
			count = min(w.Jobs-len(trace), 8+r.IntN(33))
		}
		for range count {
			if count > 1 {
				j.Run = (run / 100 * time.Duration(80+r.IntN(41))).Round(time.Second)
			}
			trace = append(trace, j)
			work += float64(j.Run) * float64(j.GPUs)
		}
	}
	stretch := work / float64(lab.Nodes*lab.GPUs) / w.Load / float64(at)
	for i := range trace {
		trace[i].Submit = time.Duration(float64(trace[i].Submit) * stretch).Round(time.Second)
	}
	return trace
}

// Sample returns a trace with the real arrival times, run times and sizes of Philly's jobs. It
// keeps as many randomly chosen jobs as make up the load, so Jobs and Sweeps do not apply. Jobs
// that arrive together have the same user, and each time limit is twice the run time.
func (w Workload) Sample(lab Lab, seed uint64) Trace {
	r := rand.New(rand.NewPCG(seed, 2))
	var all Trace
	for _, line := range strings.Fields(arrivals)[1:] {
		var cells [3]int
		for i, text := range strings.Split(line, ",") {
			cells[i], _ = strconv.Atoi(text) // a test checks that all of them parse
		}
		run := min(w.Longest, time.Duration(cells[1])*time.Minute)
		all = append(all, Job{Submit: time.Duration(cells[0]) * time.Minute, Run: run, Limit: 2 * run, GPUs: min(lab.GPUs, cells[2])})
	}
	room := w.Load * float64(lab.Nodes*lab.GPUs) * float64(all[len(all)-1].Submit)
	r.Shuffle(len(all), func(a, b int) { all[a], all[b] = all[b], all[a] })
	kept := 0
	for ; kept < len(all) && room > 0; kept++ {
		room -= float64(all[kept].Run) * float64(all[kept].GPUs)
	}
	trace := slices.Clone(all[:kept])
	slices.SortStableFunc(trace, func(a, b Job) int { return cmp.Or(cmp.Compare(a.Submit, b.Submit), cmp.Compare(a.GPUs, b.GPUs)) })
	for i := range trace {
		if i > 0 && trace[i].Submit == trace[i-1].Submit {
			trace[i].User = trace[i-1].User
		} else {
			trace[i].User = fmt.Sprint("user", 1+r.IntN(users))
		}
	}
	return trace
}

// Shares holds the fractions of jobs that have a time limit, are resumable and report progress.
type Shares struct{ Limits, Resumable, Progress float64 }

// Apply returns a copy of a generated trace with these shares. The three properties are independent
// of each other and of the run time, and jobs that are submitted together agree in them. With the
// same seed, a larger share includes the jobs of a smaller one.
func (s Shares) Apply(t Trace, seed uint64) Trace {
	r := rand.New(rand.NewPCG(seed, 3))
	var first Job
	var limited bool
	return t.with(func(j *Job) {
		if j.Submit != first.Submit || j.User != first.User {
			first = *j
			limited = r.Float64() < s.Limits
			first.Resumable = r.Float64() < s.Resumable
			first.Progress = r.Float64() < s.Progress
		}
		j.Resumable = first.Resumable
		j.Progress = first.Progress
		if !limited {
			j.Limit = 0
		}
	})
}
