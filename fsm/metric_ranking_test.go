package fsm_test

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/metricname"
)

func TestGuessRanking(t *testing.T) {
	moves := func(name string) fsm.Metric { return fsm.Metric{Name: name, Min: 1, Last: 2, Max: 3} }
	once := func(name string) fsm.Metric { return fsm.Metric{Name: name, Min: 1, Last: 1, Max: 1} }
	stuck := fsm.Metric{Name: "val_acc", Min: 1, Last: 1, Max: 1, Pattern: fsm.Constant}
	record := fsm.Metric{Name: "val_acc", Min: 1, Last: 3, Max: 3, Pattern: fsm.BestSoFar}
	type run = []fsm.Metric
	for name, c := range map[string]struct {
		runs            []run
		metric, skipped string
		fallback        bool
	}{
		"a loss without a split":        {[]run{{moves("d_loss")}}, "d_loss", "", true},
		"a training score":              {[]run{{moves("train_acc"), moves("train_loss")}}, "train_acc", "", true},
		"a score without a split":       {[]run{{moves("psnr"), moves("loss")}}, "psnr", "", false},
		"a final evaluation":            {[]run{{once("test_acc"), moves("loss")}}, "test_acc", "", false},
		"a constant":                    {[]run{{stuck, moves("val_loss")}}, "val_loss", "val_acc", false},
		"a constant and training":       {[]run{{stuck, moves("loss")}}, "loss", "val_acc", true},
		"only a constant":               {[]run{{stuck}}, "val_acc", "", false},
		"a constant in a short run":     {[]run{{once("val_acc")}, {stuck, moves("val_loss")}}, "val_loss", "val_acc", false},
		"stuck in one run":              {[]run{{stuck, moves("val_loss")}, {moves("val_acc")}}, "val_acc", "", false},
		"best so far":                   {[]run{{record, moves("test_acc")}, {stuck}}, "test_acc", "", false},
		"best so far only by chance":    {[]run{{record, moves("test_acc")}, {moves("val_acc")}}, "val_acc", "", false},
		"a metric that few runs report": {[]run{{moves("val_acc")}, {moves("loss")}, {moves("loss")}, {moves("loss")}, {moves("loss")}, {moves("loss")}}, "loss", "", true},
		"no name implies a goal":        {[]run{{moves("lr")}}, "", "", false},
	} {
		runs := []*fsm.Results{nil}
		for _, metrics := range c.runs {
			runs = append(runs, &fsm.Results{Metrics: metrics})
		}
		want := fsm.Ranking{Metric: c.metric, Goal: fsm.Goal(metricname.GuessGoal(c.metric)), Guessed: c.metric != "", Fallback: c.fallback, Skipped: c.skipped}
		if got := fsm.GuessRanking(runs...); got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}
