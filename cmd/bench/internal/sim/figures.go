package sim

import (
	"slices"
	"time"
)

// slowdownBound is the minimum run time used to compute a job's slowdown, so that very short jobs
// do not dominate the mean.
const slowdownBound = 10 * time.Minute

// Outcome is what happened to the jobs of a trace.
type Outcome struct {
	// Starts and Ends hold each job's first start and its finish, in trace order.
	Starts, Ends []time.Duration
	Pauses       int
	// Lost is the GPU time, in seconds, that pauses and preemptions have cost.
	Lost float64
	// Estimates has an entry for each sampled job that had to wait.
	Estimates []Estimate
}

// Estimate is the range in which a job was expected to start when it was submitted.
type Estimate struct {
	Job int
	// Known is false if there was no estimate, or if its range had no end.
	Known            bool
	Earliest, Latest time.Duration
}

// uninterrupted returns the outcome of a policy that never stops a job.
func uninterrupted(t Trace, ends []time.Duration) Outcome {
	o := Outcome{Ends: ends}
	for i, j := range t {
		o.Starts = append(o.Starts, ends[i]-j.Run)
	}
	return o
}

// Figures holds the results of one policy on one trace. Times are in seconds. A job's wait, or
// delay, is its finish minus its submission minus its run time, so it includes pauses and their
// cost.
type Figures struct {
	MeanWait    float64 `json:"mean_wait"`
	P95Wait     float64 `json:"p95_wait"`
	LongestWait float64 `json:"longest_wait"`
	Slowdown    float64 `json:"bounded_slowdown"`
	// MeanDelay and LongestDelay equal MeanWait and LongestWait.
	MeanDelay    float64 `json:"mean_delay"`
	LongestDelay float64 `json:"longest_delay"`
	// MeanFirstWait and LongestFirstWait count only the time until a job's first start.
	MeanFirstWait    float64 `json:"mean_first_wait"`
	LongestFirstWait float64 `json:"longest_first_wait"`
	Pauses           int     `json:"pauses"`
	// Lost is the GPU time that pauses cost, as a fraction of the GPU time that the jobs need.
	Lost      float64   `json:"lost_to_pauses"`
	Estimates Estimates `json:"estimates,omitzero"`
	// GPUUse is the GPU time of all jobs as a fraction of the lab's capacity from the first
	// submission to the last finish.
	GPUUse float64 `json:"gpu_use"`
	// SingleWait is each user's mean wait for runs that are not part of a sweep.
	SingleWait map[string]float64 `json:"single_run_wait"`
	// Ends holds each job's finish time in seconds, in trace order.
	Ends []float64 `json:"ends"`
}

// Estimates counts the sampled jobs that had to wait, by where their start fell relative to the
// range that was estimated at submission.
type Estimates struct {
	Unknown int `json:"unknown"`
	Before  int `json:"before"`
	Within  int `json:"within"`
	After   int `json:"after"`
	// Widths holds the length of each range.
	Widths []time.Duration `json:"-"`
	// Waits holds the actual wait of each job that had a range.
	Waits []time.Duration `json:"-"`
}

func (e Estimates) known() int { return e.Before + e.Within + e.After }

func countEstimates(t Trace, o Outcome) (n Estimates) {
	for _, e := range o.Estimates {
		start := o.Starts[e.Job]
		switch {
		case !e.Known:
			n.Unknown++
			continue
		case start < e.Earliest:
			n.Before++
		case start > e.Latest:
			n.After++
		default:
			n.Within++
		}
		n.Widths, n.Waits = append(n.Widths, e.Latest-e.Earliest), append(n.Waits, start-t[e.Job].Submit)
	}
	return n
}

// Measure computes the figures of an outcome.
func Measure(t Trace, lab Lab, o Outcome) Figures {
	f := Figures{SingleWait: map[string]float64{}, Pauses: o.Pauses, Estimates: countEstimates(t, o)}
	ends := o.Ends
	count := float64(len(t))
	first := never
	var waits []float64
	var work float64
	for i, j := range t {
		waits, f.Ends = append(waits, (ends[i]-j.Submit-j.Run).Seconds()), append(f.Ends, ends[i].Seconds())
		f.MeanWait += waits[i] / count
		untilStart := (o.Starts[i] - j.Submit).Seconds()
		f.MeanFirstWait += untilStart / count
		f.LongestFirstWait = max(f.LongestFirstWait, untilStart)
		f.Slowdown += max(1, float64(ends[i]-j.Submit)/float64(max(j.Run, slowdownBound))) / count
		work += float64(j.Run) * float64(j.GPUs)
		first = min(first, j.Submit)
	}
	singles := map[string]float64{}
	for _, jobs := range t.submissions() {
		if len(jobs) == 1 {
			user := t[jobs[0]].User
			singles[user]++
			f.SingleWait[user] += (waits[jobs[0]] - f.SingleWait[user]) / singles[user]
		}
	}
	slices.Sort(waits)
	f.P95Wait, f.LongestWait = waits[(len(waits)*95+99)/100-1], waits[len(waits)-1]
	f.MeanDelay = f.MeanWait
	f.LongestDelay = f.LongestWait
	f.Lost = o.Lost * float64(time.Second) / max(1, work)
	f.GPUUse = work / float64(lab.Nodes*lab.GPUs) / float64(max(1, slices.Max(ends)-first))
	return f
}
