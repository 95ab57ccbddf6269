package server

import (
	"maps"
	"math"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// rankedLab has a sweep whose run 1 diverged after the best accuracy of all, whose run 2 has the
// best training values, whose run 3 is the best completed one, and whose run 4 failed.
func rankedLab(t *testing.T, failedAt fsm.Real) *lab {
	l := newLab(t)
	l.want(201, "POST", "/api/queue/add", tokenAna, `{"config": "project: cats\nlr: [1, 2, 3, 4]\ncvlab: {command: python train.py}\n"}`)
	nan := fsm.Real(math.NaN())
	for i, acc := range []fsm.Real{0.9, 0.6, 0.7, failedAt} {
		r := &fsm.Results{
			Metrics: []fsm.Metric{
				{Name: "val/acc", Last: 0.1, Min: 0.1, Max: acc}, {Name: "train/acc", Last: 0.5, Min: 0.1, Max: 1.5 - acc},
				{Name: "val/loss", Last: 2, Min: 1 - acc, Max: 2}, {Name: "test/acc", Last: 0.2, Min: 0.1, Max: 0.99},
			},
			Rows: []fsm.Row{{Metric: "val/acc", Goal: fsm.Max, Step: 40, Epoch: 2, Values: []fsm.Real{acc, 0.4, nan, 0.55}}},
		}
		class := fsm.ClassCompleted
		switch i {
		case 0:
			r.Metrics[2] = fsm.Metric{Name: "val/loss", Last: nan, Min: nan, Max: nan, Diverged: new(60.0)}
		case 3:
			class = fsm.ClassUserError
		}
		l.apply(&fsm.Finish{Token: l.start(uint64(i + 1)), Node: nodeA, Class: class, Results: r})
	}
	return l
}

func TestEveryRouteAgreesOnTheBestRun(t *testing.T) {
	for failedAt, want := range map[fsm.Real][]uint64{0.65: {3, 4, 2, 1}, 0.8: {4, 3, 2, 1}} {
		l := rankedLab(t, failedAt)
		failed := want[0] == 4
		if s := decoded[api.Sweep](t, l.want(200, "GET", "/api/sweeps/1", tokenAna, "")); s.Best.ID != want[0] || s.Best.Failed != failed {
			t.Errorf("the sweep's best is %+v, want %d", s.Best, want[0])
		}
		if p := decoded[api.Project](t, l.want(200, "GET", "/api/projects/cats", tokenAna, "")); p.Top.Experiment != want[0] || p.Top.Failed != failed {
			t.Errorf("the project's best is %+v, want %d", p.Top, want[0])
		}
		for _, sort := range []string{"best.acc", "-max.val/acc", "best.val/loss", "min.results/val/loss"} {
			var got []uint64
			for _, e := range decoded[api.Queue](t, l.want(200, "GET", "/api/queue?sort="+sort, tokenAna, "")).Experiments {
				got = append(got, e.ID)
			}
			if !slices.Equal(got, want) {
				t.Errorf("sorted by %s: %v, want %v", sort, got, want)
			}
		}
		table := decoded[api.ResultTable](t, l.want(200, "GET", "/api/results?sweep=1&analysis=true", tokenAna, ""))
		for i, row := range table.Runs {
			if row.ID != want[i] || row.Result.Diverged != (row.ID == 1) || row.Result.Failed != (row.ID == 4) {
				t.Errorf("row %d is run %d with %+v", i, row.ID, row.Result)
			}
		}
		if got := table.Analysis.Outcomes; got != (api.Outcomes{Completed: 2, Diverged: 1, LeftOut: 1, Interrupted: 1}) {
			t.Errorf("outcomes: %+v", got)
		}
	}
}

func TestResultRowsHoldOneStep(t *testing.T) {
	l := rankedLab(t, 0.3)
	d := decoded[api.Detail](t, l.want(200, "GET", "/api/queue/3", tokenAna, ""))
	want := map[string]api.Number{"val/acc": 0.7, "train/acc": 0.4, "test/acc": 0.55}
	if r := d.Result; !maps.Equal(r.Values, want) || r.Where() != "epoch 2, step 40" || r.Partial || d.Metrics["test/acc"].Split != "test" {
		t.Errorf("the result is %+v, of %+v", r, d.Metrics)
	}
	table := decoded[api.ResultTable](t, l.want(200, "GET", "/api/results?sweep=1&metric=val_loss&resolve=acc&resolve=iou", tokenAna, ""))
	if r := table.Runs[0].Result; table.Runs[0].ID != 3 || r.Ranking != (api.Ranking{Metric: "val/loss", Goal: "min"}) || !r.Partial || len(r.Values) != 1 {
		t.Errorf("without a stored row or files, run %d has %+v", table.Runs[0].ID, r)
	}
	if !maps.Equal(table.Resolved, map[string]string{"acc": "val/acc"}) || table.Goals["val/loss"] != "min" || table.Goals["test/acc"] != "max" {
		t.Errorf("resolved %v, goals %v", table.Resolved, table.Goals)
	}
	l.want(400, "GET", "/api/results?sweep=1&metric=lr", tokenAna, "")
	l.want(400, "GET", "/api/queue?sort=best.lr", tokenAna, "")
}

func TestDirectionFollowsFromTheName(t *testing.T) {
	l := rankedLab(t, 0.3)
	l.want(422, "PATCH", "/api/projects/cats", tokenAna, `{"metric": "novelty"}`)
	for _, c := range [][2]string{
		{`{"metric": "val/acc"}`, "max"},
		{`{"metric": "val/loss"}`, "min"},
		{`{"metric": "val/loss", "goal": "max"}`, "max"},
		{`{"notes": "unrelated"}`, "max"},
		{`{"goal": ""}`, "min"},
	} {
		if p := decoded[api.Project](t, l.want(200, "PATCH", "/api/projects/cats", tokenAna, c[0])); p.Goal != c[1] {
			t.Errorf("after %s the goal is %q, want %s", c[0], p.Goal, c[1])
		}
	}
}

func TestDirectionAloneAppliesToTheGuessedMetric(t *testing.T) {
	l := rankedLab(t, 0.3)
	guess := read[api.Project](l, tokenAna, "/api/projects/cats").Ranking
	if !guess.Guessed || guess.Goal != "max" {
		t.Fatalf("ranking %+v, want a guess with the goal max", guess)
	}
	p := decoded[api.Project](t, l.want(200, "PATCH", "/api/projects/cats", tokenAna, `{"goal": "min"}`))
	if want := (api.Ranking{Metric: guess.Metric, Goal: "min"}); *p.Ranking != want {
		t.Errorf("ranking %+v, want %+v", p.Ranking, want)
	}
	l.want(201, "POST", "/api/queue/add", tokenAna, `{"project": "dogs", "command": ["true"]}`)
	l.want(422, "PATCH", "/api/projects/dogs", tokenAna, `{"goal": "min"}`)
}
