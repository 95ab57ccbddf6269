package queue

import (
	"math"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestTrainingsArePrinted(t *testing.T) {
	const warning = "Warning: seed=2 did not finish"
	nan := api.Number(math.NaN())
	mean := &api.Result{Ranking: api.Ranking{Metric: "acc"}, Value: 71, Step: nan, Epoch: nan, MeanOf: 2}
	d := api.Detail{
		ID: 7, Status: fsm.Cancelled, Message: "by ana", Conditions: condition(api.ConditionWarning, warning), Result: mean,
		Trainings: []api.Training{{Number: 2, Label: "seed=2", State: "cut_off", Problem: "skipped", Log: "2.log"}},
	}
	wantPrinted(t, func(ios *term.IO) error { return printDetail(ios, 7, shown{Detail: d}) },
		"by ana; "+warning, "best acc 71, mean of 2 trainings", "#2 seed=2 cut off - 2.log #2: skipped")

	why := explanation{Status: fsm.Running, Conditions: condition(api.ConditionWarning, warning)}
	wantPrinted(t, func(ios *term.IO) error { return printWhy(ios, 7, why) }, warning)
}
