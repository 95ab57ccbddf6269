package sim

import (
	"slices"
	"time"
)

// slowdownBound is the minimum run time used to compute a job's slowdown, so that very short jobs
// do not dominate the mean.
const slowdownBound = 10 * time.Minute

// Figures holds the results of one policy on one trace. Times are in seconds. A job's wait is all
// the time between its submission and its finish during which it is not running.
type Figures struct {
	MeanWait    float64 `json:"mean_wait"`
	P95Wait     float64 `json:"p95_wait"`
	LongestWait float64 `json:"longest_wait"`
	Slowdown    float64 `json:"bounded_slowdown"`
	// GPUUse is the GPU time of all jobs as a fraction of the lab's capacity from the first
	// submission to the last finish.
	GPUUse float64 `json:"gpu_use"`
	// SingleWait is each user's mean wait for runs that are not part of a sweep.
	SingleWait map[string]float64 `json:"single_run_wait"`
	// Ends holds each job's finish time in seconds, in trace order.
	Ends []float64 `json:"ends"`
}

// Measure computes the figures from the finish times of a trace's jobs.
func Measure(t Trace, lab Lab, ends []time.Duration) Figures {
	f, count, first := Figures{SingleWait: map[string]float64{}}, float64(len(t)), never
	var waits []float64
	var work float64
	for i, j := range t {
		waits, f.Ends = append(waits, (ends[i]-j.Submit-j.Run).Seconds()), append(f.Ends, ends[i].Seconds())
		f.MeanWait += waits[i] / count
		f.Slowdown += max(1, float64(ends[i]-j.Submit)/float64(max(j.Run, slowdownBound))) / count
		work, first = work+float64(j.Run)*float64(j.GPUs), min(first, j.Submit)
	}
	singles := map[string]float64{}
	for _, jobs := range t.submissions() {
		if user := t[jobs[0]].User; len(jobs) == 1 {
			singles[user]++
			f.SingleWait[user] += (waits[jobs[0]] - f.SingleWait[user]) / singles[user]
		}
	}
	slices.Sort(waits)
	f.P95Wait, f.LongestWait = waits[(len(waits)*95+99)/100-1], waits[len(waits)-1]
	f.GPUUse = work / float64(lab.Nodes*lab.GPUs) / float64(max(1, slices.Max(ends)-first))
	return f
}
