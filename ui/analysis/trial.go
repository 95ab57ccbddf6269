package analysis

import (
	"cmp"
	"math"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// Outcome classifies an experiment for the analysis; see api.Outcomes.
type Outcome string

// The possible outcomes.
const (
	Completed Outcome = "completed"
	Diverged  Outcome = "diverged"
	Stopped   Outcome = "stopped"
	Open      Outcome = "open"
	LeftOut   Outcome = "left_out"
)

// Trial holds the data of an experiment that the analysis uses.
type Trial struct {
	ID       uint64
	Settings []fsm.Param
	// Options lists the keys in Settings that come from the command, which a suggested sweep
	// does not vary.
	Options []string
	Setup   api.Setup
	Outcome Outcome
	Value   float64
	// RunMean is set if Value is one of several that its run averages.
	RunMean *float64
	// Interrupted is set if Value comes from the training of several attempts.
	Interrupted bool
}

// OutcomeOf returns the outcome of an experiment with the given result.
func OutcomeOf(e *fsm.Experiment, r fsm.RunResult) Outcome {
	switch {
	case !e.Status.Ended():
		return Open
	case r.Diverged: // whatever the exit code
		return Diverged
	case math.IsNaN(r.Value):
		return LeftOut
	case e.Status == fsm.Completed && !r.Failed:
		return Completed
	case e.StoppedEarly():
		return Stopped
	}
	return LeftOut
}

// runValue returns the value by which the trial's run competes with others.
func (t *Trial) runValue() float64 { return *cmp.Or(t.RunMean, &t.Value) }

// ranked reports whether the trial provides information about its settings.
func (t *Trial) ranked() bool {
	return t.Outcome == Completed || t.Outcome == Stopped || t.Outcome == Diverged
}

// spreadOf summarizes the trials with the given indexes.
func spreadOf(trials []Trial, members []int) api.Spread {
	s := api.Spread{Mean: api.Number(math.NaN()), Deviation: api.Number(math.NaN())}
	var sum, squares float64
	for _, i := range members {
		switch trials[i].Outcome {
		case Completed:
			s.Outcomes.Completed++
			sum += trials[i].Value
		case Diverged:
			s.Outcomes.Diverged++
		case Stopped:
			s.Outcomes.Stopped++
		case Open:
			s.Outcomes.Open++
		case LeftOut:
			s.Outcomes.LeftOut++
			if !math.IsNaN(trials[i].Value) {
				s.Outcomes.Interrupted++
			}
		}
	}
	n := float64(s.Outcomes.Completed)
	if n > 0 {
		s.Mean = api.Number(sum / n)
	}
	if n > 1 {
		for _, i := range members {
			if d := trials[i].Value - sum/n; trials[i].Outcome == Completed {
				squares += d * d
			}
		}
		s.Deviation = api.Number(math.Sqrt(squares / (n - 1)))
	}
	return s
}
