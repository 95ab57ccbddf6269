package health

import (
	"math"
	"time"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/forecast"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/node/internal/stall"
)

func newRunReport(id uint64, p printed.Progress) runReport {
	return runReport{
		Experiment: id, Epoch: p.Epoch, Epochs: p.Epochs, Permille: int(math.Round(1000 * p.Fraction)),
		Whole: int64(math.Ceil(p.Speed.Whole.Seconds())), Since: int64(p.Speed.Since.Seconds()), Timed: p.Speed.Epochs, Silent: p.Speed.Silent,
	}
}

func (r runReport) progress() printed.Progress {
	speed := printed.Speed{Whole: time.Duration(r.Whole) * time.Second, Since: time.Duration(r.Since) * time.Second, Epochs: r.Timed, Silent: r.Silent}
	return printed.Progress{Epoch: r.Epoch, Epochs: r.Epochs, Fraction: float64(r.Permille) / 1000, Speed: speed}
}

// runHealth returns the report's measurements of runs for the estimator, and its stalled attempts.
func (b Report) runHealth() (runs map[uint64]sched.RunHealth, stalled []fsm.Token) {
	if len(b.Runs) > 0 {
		runs = make(map[uint64]sched.RunHealth, len(b.Runs))
	}
	for _, r := range b.Runs {
		p := r.progress()
		speed := forecast.Speed{Fraction: p.Fraction, Since: p.Speed.Since, Whole: p.Speed.Whole}
		runs[r.Experiment] = sched.RunHealth{Speed: speed, Epochs: r.Timed, EpochsLeft: max(0, r.Epochs-r.Epoch), Silent: r.Silent}
	}
	for _, s := range b.Stalls {
		if s.Since != 0 {
			stalled = append(stalled, s.Token)
		}
	}
	return runs, stalled
}

// ShowProgress converts progress to its API form. The remaining time is left to the estimator.
func ShowProgress(p printed.Progress) stall.Measured {
	x := stall.Measured{Epoch: p.Epoch, Epochs: p.Epochs, Fraction: p.Fraction}
	if !p.Speed.Silent {
		x.Whole = p.Speed.Whole.Seconds()
	}
	return x
}

// HeardProgress returns the progress received through health reports and gossip. A dead machine's
// last report remains, so only the machine of the current attempt counts.
func HeardProgress(v fsm.View, reports []membership.Health) map[uint64]stall.Measured {
	all := map[uint64]stall.Measured{}
	for _, h := range reports {
		b, err := Decode(h.Payload)
		if err != nil {
			continue
		}
		for _, r := range b.Runs {
			if RunsOn(v, r.Experiment, h.Node) {
				all[r.Experiment] = ShowProgress(r.progress())
			}
		}
	}
	return all
}

// RunsOn reports whether an experiment's current attempt is running, with its first rank on node.
func RunsOn(v fsm.View, experiment uint64, node string) bool {
	e := v.Experiment(experiment)
	if e == nil {
		return false
	}
	a := v.Attempt(e.Token)
	return a != nil && a.State == fsm.AttemptStarted && a.Node == node
}
