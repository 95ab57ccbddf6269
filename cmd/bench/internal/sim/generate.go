package sim

import (
	_ "embed"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
)

// runTimes are 1,000 evenly spaced quantiles of the run times of some 83,000 jobs of Microsoft's Philly cluster, in seconds. They were
// published with msr-fiddle/philly-traces (Jeon et al., USENIX ATC 2019), and are taken from the copy in alibaba/clusterdata.
//
//go:embed philly-runtimes.csv
var runTimes string

// Workload says what a generated trace is like.
type Workload struct {
	Jobs int
	// Load is the GPU time of all jobs, as a part of what the lab has between the first and the last submission.
	Load float64
	// Longest cuts run times off. The longest real ones are longer than a whole trace, so that its load would mean nothing.
	Longest time.Duration
	// Sweeps is the part of the submissions for one GPU that are sweeps of 8 to 40 runs of about one length.
	Sweeps float64
}

// Generate makes a trace in which eight people submit at random times. Each time limit is twice the run time, in a sweep twice its middle.
func (w Workload) Generate(lab Lab, seed uint64) Trace {
	r, quantiles := rand.New(rand.NewPCG(seed, 1)), strings.Fields(runTimes)[1:]
	sizes := []int{1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 2, 2, 2, 4, 4, 4, 8, 8}
	var trace Trace
	var at time.Duration
	var work float64
	for len(trace) < w.Jobs {
		at += time.Duration(r.ExpFloat64() * float64(time.Second))
		seconds, _ := strconv.Atoi(quantiles[r.IntN(len(quantiles))]) // a test reads them all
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
