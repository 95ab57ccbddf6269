package stall

import (
	"math"
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/stack"
	"github.com/deveronica/cvlab/ui/api"
)

const (
	// windowSamples is the number of intervals over which waits are measured: 2 min by default.
	windowSamples = 12
	// A run gets advice if it waits for at least highWait of the time, and the utilization of its
	// GPU is below lowUtilization. It keeps the advice within hysteresis of both.
	highWait       = 0.25
	lowUtilization = 0.7
	hysteresis     = 0.05
	// contended is the share of their runnable time from which workers lack cores.
	contended = 0.2
)

// LoaderWait is the assessment of an attempt whose GPU waits for data, as it appears in health
// reports.
type LoaderWait struct {
	// Percent and Utilization are multiples of 5, because each change is gossiped at once.
	Percent     int    `json:"p"`
	Utilization int    `json:"u,omitempty"`
	Workers     int    `json:"w,omitempty"`
	Limit       string `json:"l,omitempty"`
}

// loaderSample holds the counters of an attempt's processes on one machine.
type loaderSample map[uint64]*stack.LoaderCounters

// loaderWindow judges an attempt's recent samples. It reads no clock and does no I/O.
type loaderWindow struct {
	samples    []loaderSample
	assessment LoaderWait
}

// observe adds a sample and updates the assessment. utilization holds the mean of each of the
// attempt's GPUs during the window, between 0 and 1.
func (w *loaderWindow) observe(s loaderSample, utilization []float64) {
	w.samples = append(w.samples[max(0, len(w.samples)-windowSamples):], s)
	margin := 0.0
	if w.assessment.Percent > 0 {
		margin = hysteresis
	}
	w.assessment = LoaderWait{}
	worst, trainings := w.worst(highWait - margin)
	if worst.share == 0 || len(utilization) == 0 {
		return
	}
	// A rank that waits for another keeps its GPU at 100%, so the least busy GPU counts. GPUs
	// beyond the number of ranks may be unused.
	used := slices.Sorted(slices.Values(utilization))[max(0, len(utilization)-trainings)]
	if used < lowUtilization+margin {
		w.assessment = LoaderWait{Percent: percent(worst.share), Utilization: percent(used), Workers: worst.workers, Limit: w.limit(worst)}
	}
}

func percent(share float64) int { return 5 * int(math.Round(20*min(share, 1))) }

// waiting describes the waits of one process between two samples.
type waiting struct {
	process        uint64
	seconds, share float64
	workers        int // of the loader for which it waited longest
}

func waitBetween(old, now loaderSample, process uint64) waiting {
	x := waiting{process: process}
	a := old[process]
	b := now[process]
	if a == nil || b == nil || !(b.Elapsed > a.Elapsed) {
		return x
	}
	longest := 0.0
	for workers := range b.Waited {
		if seconds := b.Waited[workers] - a.Waited[workers]; seconds > 0 {
			x.seconds += seconds
			if seconds > longest {
				longest = seconds
				x.workers = workers
			}
		}
	}
	x.share = x.seconds / (b.Elapsed - a.Elapsed)
	return x
}

// worst returns the process that waits most, if that is at least threshold, and the number of
// processes that receive batches. A process must wait in both halves of a full window: a single
// delay, such as the start of another loader, is no reason for advice.
func (w *loaderWindow) worst(threshold float64) (worst waiting, trainings int) {
	if len(w.samples) <= windowSamples {
		return worst, 0
	}
	first := w.samples[0]
	middle := w.samples[windowSamples/2]
	last := w.samples[windowSamples]
	for process, c := range last {
		if c.Elapsed > 0 {
			trainings++
		}
		x := waitBetween(first, last, process)
		lasting := min(waitBetween(first, middle, process).share, waitBetween(middle, last, process).share) >= threshold/2
		if lasting && x.share >= threshold && x.share > worst.share {
			worst = x
		}
	}
	return worst, max(trainings, 1)
}

// limit returns what limits the loader for which a process waits, as one of api's Loader constants.
func (w *loaderWindow) limit(x waiting) string {
	var fetching, computing, queued float64
	for i, s := range w.samples[1:] { // workers may live for only one epoch
		for process, c := range s {
			if (x.workers == 0 && process != x.process) || (x.workers > 0 && c.Elapsed > 0) {
				continue
			}
			fetching += c.Fetching
			computing += c.Computing
			queued += c.Queued
			if old := w.samples[i][process]; old != nil {
				fetching -= old.Fetching
				computing -= old.Computing
				queued -= old.Queued
			}
		}
	}
	first := w.samples[0][x.process]
	last := w.samples[windowSamples][x.process]
	switch {
	case last.Restarting-first.Restarting > x.seconds/2:
		return api.LoaderRestarts
	case !(fetching > x.seconds/4): // the time goes to the sampler, or to passing batches on
		return api.LoaderUnknown
	case computing+queued < fetching/2:
		return api.LoaderStorage
	case float64(max(x.workers, 1)) >= last.Cores, x.workers > 0 && queued > contended*(computing+queued):
		return api.LoaderCores
	}
	return api.LoaderWorkers
}

// show converts an assessment to its API form. It returns nil for the zero value.
func (l LoaderWait) show() *api.LoaderWait {
	if l.Percent == 0 {
		return nil
	}
	advice := message.New("stall.loader_unknown")
	switch {
	case l.Limit == api.LoaderWorkers && l.Workers == 0:
		advice = message.New("stall.loader_no_workers")
	case l.Limit == api.LoaderWorkers:
		advice = message.New("stall.loader_workers", "workers", l.Workers)
	case l.Limit == api.LoaderCores:
		advice = message.New("stall.loader_cores")
	case l.Limit == api.LoaderStorage:
		advice = message.New("stall.loader_storage", "workers", l.Workers)
	case l.Limit == api.LoaderRestarts:
		advice = message.New("stall.loader_restarts")
	}
	x := &api.LoaderWait{Fraction: float64(l.Percent) / 100, GPUUtilization: l.Utilization, Workers: l.Workers, Limit: l.Limit}
	x.Sentence = x.Codes.Say("sentence", message.New("stall.loader", "percent", l.Percent, "utilization", l.Utilization, "advice", advice))
	return x
}
