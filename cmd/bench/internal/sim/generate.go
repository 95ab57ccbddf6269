package sim

import (
	_ "embed"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
)

// runTimes holds 1,000 evenly spaced quantiles of the run times, in seconds, of about 83,000 jobs
// on Microsoft's Philly cluster. The data was published in msr-fiddle/philly-traces (Jeon et al.,
// USENIX ATC 2019) and is taken from the copy in alibaba/clusterdata.
//
//go:embed philly-runtimes.csv
var runTimes string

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
	r, quantiles := rand.New(rand.NewPCG(seed, 1)), strings.Fields(runTimes)[1:]
	sizes := []int{1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 2, 2, 2, 4, 4, 4, 8, 8}
	var trace Trace
	var at time.Duration
	var work float64
	for len(trace) < w.Jobs {
		at += time.Duration(r.ExpFloat64() * float64(time.Second))
		// A test checks that all of them parse.
		seconds, _ := strconv.Atoi(quantiles[r.IntN(len(quantiles))])
		run := min(w.Longest, time.Duration(seconds)*time.Second)
		j := Job{Submit: at, Run: run, Limit: 2 * run, GPUs: min(lab.GPUs, sizes[r.IntN(len(sizes))]), User: fmt.Sprint("user", 1+r.IntN(8))}
		count := 1
		if j.GPUs == 1 && r.Float64() < w.Sweeps {
			count = min(w.Jobs-len(trace), 8+r.IntN(33))
		}
		for range count {
			if count > 1 {
				j.Run = (run / 100 * time.Duration(80+r.IntN(41))).Round(time.Second)
			}
			trace, work = append(trace, j), work+float64(j.Run)*float64(j.GPUs)
		}
	}
	stretch := work / float64(lab.Nodes*lab.GPUs) / w.Load / float64(at)
	for i := range trace {
		trace[i].Submit = time.Duration(float64(trace[i].Submit) * stretch).Round(time.Second)
	}
	return trace
}
