// Package stall detects runs that have stopped making progress, reports or restarts them, and
// serves their Python stacks. It also detects GPUs that wait for a DataLoader. See DESIGN.md.
package stall

import "time"

// DefaultFloor is the shortest silence that counts as a stall, unless the node sets another.
const DefaultFloor = 10 * time.Minute

const (
	// pauseFactor is how many times its longest pause a run must be silent.
	pauseFactor = 5
	// A run has a history once progress was seen in historySamples samples. Until then its floor is
	// multiplied by youngFactor: a few lines at startup do not tell how long an epoch is.
	historySamples = 10
	youngFactor    = 3
	// maxDoublings bounds how often restarts double the limit.
	maxDoublings = 3
	// watchdogTimeout is the default time after which NCCL's watchdog aborts a collective.
	watchdogTimeout = 10 * time.Minute
)

// policy holds the inputs of a detector that do not come from samples.
type policy struct {
	floor time.Duration
	// restarts is the number of earlier restarts after a stall. Each doubles the limit, so that a
	// long phase that was mistaken for a stall eventually completes.
	restarts int
}

// detector decides whether a run is stalled. It reads no clock and does no I/O.
type detector struct {
	// Quiet is the time for which the run was observed executing without progress.
	Quiet time.Duration `json:"quiet"`
	// Longest is the longest such time that ended in progress.
	Longest time.Duration `json:"longest"`
	// Samples counts the samples with progress, up to historySamples.
	Samples int `json:"samples"`
}

// observe records a sample, taken elapsed after the previous one. Samples of a frozen run must not
// be recorded.
func (d *detector) observe(p policy, elapsed time.Duration, progressed bool) {
	// A long gap means that the machine was suspended or overloaded, so the run could not execute
	// either.
	d.Quiet += min(max(elapsed, 0), p.floor/4)
	if progressed {
		d.Longest = max(d.Longest, d.Quiet)
		d.Quiet = 0
		d.Samples = min(d.Samples+1, historySamples)
	}
}

// limit returns the silence after which the run is stalled.
func (d detector) limit(p policy) time.Duration {
	floor := p.floor
	if !d.hasHistory() {
		floor *= youngFactor
	}
	return max(floor, pauseFactor*d.Longest) << min(p.restarts, maxDoublings)
}

func (d detector) hasHistory() bool { return d.Samples >= historySamples }

func (d detector) stalled(p policy) bool { return d.Quiet >= d.limit(p) }

// overdue reports whether the silence is too unusual for the run's pace to predict its end. It
// holds for every stalled run, and usually much earlier.
func (d detector) overdue(p policy) bool { return d.Quiet >= max(p.floor/10, pauseFactor*d.Longest) }

// suspect reports whether the stacks of a distributed training are worth saving: it is overdue, or
// will not be before the watchdog aborts it.
func (d detector) suspect(p policy) bool { return d.overdue(p) || d.Quiet >= watchdogTimeout/2 }

// fileWait tracks whether a run spends most of its time blocked on files.
type fileWait struct {
	share float64 // moving average of the samples in which a process was blocked
	waits bool
}

// observe records a sample. The two thresholds keep the assessment from flapping.
func (f *fileWait) observe(blocked bool) {
	const weight = 0.1
	f.share *= 1 - weight
	if blocked {
		f.share += weight
	}
	f.waits = f.share > 0.6 || (f.waits && f.share > 0.3)
}
