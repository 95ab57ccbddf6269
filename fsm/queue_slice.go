package fsm

import (
	"time"

	"github.com/deveronica/cvlab/fsm/forecast"
)

// serviceFactor is the ratio of the time that a run of unknown length is assumed to go on to the
// time that it has run. A new run is assumed to take half a slice.
const serviceFactor = 2

// Rank orders pending and running experiments of one priority for time-slicing. The smaller rank
// has the better claim to a GPU. It is the key of the queue order, without the rules that apply
// only to pending experiments, such as moves.
type Rank int64

// Contender is a pending or running experiment that competes for GPUs.
type Contender struct {
	*Experiment
	Submission *Batch
	// Forecast is its remaining run time, and Service the time that it has run in all attempts.
	Forecast forecast.Forecast
	Service  time.Duration
	// length is as in Queued, and 0 for a running experiment.
	length time.Duration
}

// Contender returns a pending experiment as a Contender.
func (q *Queued) Contender() Contender {
	return Contender{q.Experiment, q.Submission, q.Forecast, time.Duration(q.Served), q.length}
}

// Ranker computes ranks from one view. It is not safe for concurrent use.
type Ranker struct {
	view  View
	slice time.Duration
	// shares is nil until it is needed.
	shares *Shares
	// sweeps holds the longest service among the running experiments of each sweep. It is nil until
	// it is needed.
	sweeps map[uint64]time.Duration
}

// Ranker returns a Ranker for this view.
func (v View) Ranker() *Ranker {
	return &Ranker{view: v.whole(), slice: time.Duration(v.Scheduling().MinSlice)}
}

// Rank returns the rank of an experiment at a time.
func (r *Ranker) Rank(c Contender, now time.Time) Rank {
	if r.view.ResumableIn(c.Experiment, c.Submission).OK() {
		return r.rank(c, r.length(c), now)
	}
	return r.rank(c, c.plainLength(), now)
}

// RankIfResumable returns the rank that an experiment would have if it were resumable. It is the
// better rank for a new run, which counts as short until it has run.
func (r *Ranker) RankIfResumable(c Contender, now time.Time) Rank { return r.rank(c, r.length(c), now) }

// plainLength returns the run time by which an experiment is ranked if it cannot be paused.
func (c Contender) plainLength() time.Duration {
	switch {
	case c.length > 0:
		return c.length
	case c.Forecast.Informative():
		return c.Forecast.Expected
	case c.Submission.Spec.TimeLimit > 0:
		return max(0, time.Duration(c.Submission.Spec.TimeLimit)-c.Service)
	}
	return long
}

// queuedLength returns the length by which a pending experiment is queued, given that which it has
// if it cannot be paused.
func (r *Ranker) queuedLength(q *queueEntry, p rankedForecast) time.Duration {
	if !r.view.Scheduling().TimeSlicing || q.workload.Value().onCPU || !r.view.ResumableIn(q.experiment, q.batch).OK() {
		return p.length
	}
	return r.length(Contender{q.experiment, q.batch, p.Forecast, time.Duration(q.experiment.Served), p.length})
}

// length returns the run time by which a resumable experiment is ranked: the remaining time if its
// progress or its sweep tells it, and otherwise a multiple of its service. A time limit or the
// program's history can only shorten that, so withholding them gains nothing.
func (r *Ranker) length(c Contender) time.Duration {
	if f := c.Forecast; f.Reliable() && (f.Basis == forecast.BasisProgress || f.Basis == forecast.BasisSweep) {
		return min(long, f.Expected)
	}
	service := c.Service
	if c.Submission.Count > 1 {
		service = max(service, r.sweepService(c.Batch))
	}
	return min(long, c.plainLength(), max(r.slice/2, serviceFactor*min(long, service)))
}

// sweepService returns the longest service among the running experiments of a sweep. Its other
// experiments are no shorter for being new.
func (r *Ranker) sweepService(batch uint64) time.Duration {
	if r.sweeps == nil {
		r.sweeps = map[uint64]time.Duration{}
		for _, p := range r.view.open.all() {
			if p.Batch.Count > 1 {
				r.sweeps[p.Batch.ID] = max(r.sweeps[p.Batch.ID], p.Attempt.Service(r.view.Time()))
			}
		}
	}
	return r.sweeps[batch]
}

func (r *Ranker) rank(c Contender, length time.Duration, now time.Time) Rank {
	key := cost(max(time.Second, length), max(0, seconds(now.Sub(c.CreatedAt)-c.Service)))
	if r.view.Scheduling().Order != OrderFair {
		return Rank(key)
	}
	if r.shares == nil {
		r.shares = new(r.view.Shares(r.view.Time()))
	}
	own := shareOf(r.shares.People, c.User)
	used := 1 + (1+int64(r.shares.GPUTime/1000))/labPart + int64(own.GPUTime/1000) + own.GPUs*seconds(turnCost)
	return Rank(key * min(1<<35, used+int64(shareOf(r.shares.Projects, c.Project).GPUTime/1000/projectPart)))
}
