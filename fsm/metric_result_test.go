package fsm_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func measuredAs(name string, least, most fsm.Real) fsm.Metric {
	return fsm.Metric{Name: name, Last: least, Min: least, Max: most}
}

func nanSince(name string, step float64, always bool) fsm.Metric {
	nan := fsm.Real(math.NaN())
	return fsm.Metric{Name: name, Last: nan, Min: nan, Max: nan, Diverged: &step, Unmeasured: always}
}

func TestResultFor(t *testing.T) {
	acc, loss := measuredAs("val/acc", .1, .7), measuredAs("train/loss", .2, 2)
	for name, c := range map[string]struct {
		metrics []fsm.Metric
		want    string
	}{
		"validation wins over a better training value": {[]fsm.Metric{measuredAs("train/acc", .5, .99), acc}, "val/acc 0.7 false"},
		"the loss stays NaN":                           {[]fsm.Metric{acc, nanSince("train/loss", 9, false)}, "val/acc NaN true"},
		"only the validation loss stays NaN":           {[]fsm.Metric{acc, loss, nanSince("val/loss", 9, false)}, "val/acc NaN true"},
		"the only loss is NaN from the start":          {[]fsm.Metric{acc, nanSince("loss", 50, true)}, "val/acc NaN true"},
		"a second loss is never filled in":             {[]fsm.Metric{acc, loss, nanSince("mask_loss", 50, true)}, "val/acc 0.7 false"},
		"other metrics may be NaN":                     {[]fsm.Metric{acc, nanSince("loss_scale", 9, false), nanSince("IoU.train", 9, false)}, "val/acc 0.7 false"},
		"the goal stays NaN":                           {[]fsm.Metric{loss, nanSince("val/acc", 9, false)}, "val/acc NaN true"},
		"the goal is never filled in":                  {[]fsm.Metric{loss, nanSince("val/acc", 50, true)}, "val/acc NaN false"},
		"diverged before the first validation":         {[]fsm.Metric{nanSince("loss", 9, false)}, " NaN true"},
	} {
		e := fsm.Experiment{Status: fsm.Completed, Results: &fsm.Results{Metrics: c.metrics}}
		r := e.ResultFor("acc", fsm.Max)
		if got := fmt.Sprintf("%s %v %v", r.Metric, r.Value, r.Diverged); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		e.Trial = &fsm.Trial{Checks: []fsm.Check{{Step: 2, Best: .3}}}
		if score := e.Score("acc", fsm.Max); math.IsNaN(score) != r.Diverged {
			t.Errorf("%s: the trial's score is %v", name, score)
		}
	}
}

// A run that was protected as the best under the former rules gets the usual notice.
func TestUpgradeGivesNoticeToTheFormerBestRun(t *testing.T) {
	c := newCalendar(t)
	c.ok(&fsm.SetProject{Name: "p", Metric: ptr("acc"), Goal: ptr(fsm.Max), Keep: ptr(fsm.Keep("24h"))})
	ends := func(metrics ...fsm.Metric) uint64 {
		id := c.submit(1)[0]
		token := c.run(id, "a", "a-0")
		c.ok(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassCompleted, Results: &fsm.Results{Metrics: metrics}})
		c.ok(&fsm.ReportSizes{Node: "a", Runs: []fsm.RunSize{{Token: token, Bytes: 100}}})
		return id
	}
	diverged := ends(measuredAs("val/acc", .1, .9), nanSince("loss", 9, false))
	c.until(100)
	sound := ends(measuredAs("val/acc", .1, .8))
	c.ok(&fsm.Raise{Version: fsm.Newest})
	c.until(200)
	if len(c.deleted) != 1 || c.deleted[diverged] != 107 {
		t.Errorf("deleted on %v, want only run %d on day 107, and not run %d", c.deleted, diverged, sound)
	}
}
