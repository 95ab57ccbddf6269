package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// scored returns results whose test accuracy at the best step is one less than the score.
func scored(v fsm.Real) *fsm.Results {
	return &fsm.Results{
		Metrics: []fsm.Metric{{Name: "test_acc"}, {Name: "val_acc", Last: v, Max: v}},
		Rows:    []fsm.Row{{Metric: "val_acc", Goal: fsm.Max, Values: []fsm.Real{v - 1, v}}},
	}
}

// loopOver returns the results of a loop that counts key from 1. Only seeds are averaged.
func loopOver(key string, scores ...fsm.Real) *fsm.Results {
	r := &fsm.Results{}
	var sum fsm.Real
	for i, score := range scores {
		sum += score
		r.Trainings = append(r.Trainings, fsm.Training{
			Program: "train", Params: []fsm.Param{{Key: key, Value: fmt.Append(nil, i+1)}},
			State: fsm.TrainingFinished, Averaged: key == "seed", Results: scored(score),
		})
	}
	if mean := scored(sum / fsm.Real(len(scores))); key == "seed" {
		r.Metrics = mean.Metrics
		r.Rows = mean.Rows
	}
	return r
}

func (l *lab) runningWith(r *fsm.Results, options string) fsm.Token {
	token := l.start(l.submit("ana", fsm.Spec{Project: "p", Command: strings.Fields("train " + options)}))
	l.apply(&fsm.Measure{Node: nodeA, Runs: []fsm.Measured{{Token: token, Results: *r}}})
	return token
}

func (l *lab) completedWith(r *fsm.Results, options string) {
	l.finish(l.runningWith(r, options), fsm.ClassCompleted, 0)
}

func TestTrainingsEqualSeparateRuns(t *testing.T) {
	for _, key := range []string{"seed", "stage"} {
		loops, separate := newLab(t), newLab(t)
		for model, scores := range [][]fsm.Real{{60, 90, 63}, {80, 81, 82}} {
			options := fmt.Sprintf("--model %d --%s ", model, key)
			loops.completedWith(loopOver(key, scores...), options+"7") // which the loop overrides
			for i, score := range scores {
				separate.completedWith(scored(score), fmt.Sprint(options, i+1))
			}
		}
		for _, filter := range []string{"", key + "%3E1", "val_acc%3E70"} {
			text := func(l *lab) string {
				return decoded[api.MeanTable](t, l.ask("GET", "/api/table?project=p&format=markdown&text="+filter, tokenViewer, "")).Text
			}
			if got, want := text(loops), text(separate); got != want || got == "" {
				t.Errorf("with filter %q, got\n%s\nwant\n%s", filter, got, want)
			}
		}
		checkCells(t, loops)
		if ids := filtered(t, loops, tokenViewer, key+"=7"); ids != nil {
			t.Errorf("the overridden %s finds %v", key, ids)
		}
	}
}

func TestTrainingsAreRankedByTheirMean(t *testing.T) {
	l := newLab(t)
	l.completedWith(loopOver("seed", 60, 90, 63), "")
	l.completedWith(loopOver("seed", 80, 81, 82), "")
	crashed := loopOver("seed", 10)
	crashed.Trainings[0].State = fsm.TrainingKilled
	l.completedWith(crashed, "")
	got := decoded[api.ResultTable](t, l.ask("GET", "/api/results?project=p&analysis=true", tokenViewer, ""))
	if best := got.Runs[0]; best.ID != 2 || best.Result.MeanOf != 3 || len(best.Trainings) != 3 {
		t.Errorf("the first row is %+v", best)
	}
	if a := got.Analysis; a.Outcomes.Completed != 6 || a.Groups[0].Best != 2 || !got.Runs[2].Unfinished {
		t.Errorf("the analysis is %+v", a)
	}
}

func TestSummaryCountsAsOneRun(t *testing.T) {
	l := newLab(t)
	r := loopOver("fold", 60, 90, 63)
	r.Metrics = []fsm.Metric{{Name: "val_auc", Last: 75, Min: 75, Max: 75}}
	r.Warning = message.Plain("fold=4 failed")
	l.completedWith(r, "")
	table := decoded[api.MeanTable](t, l.ask("GET", "/api/table?project=p&rank=val_auc", tokenViewer, ""))
	if cell := table.Rows[0].Cells[0]; cell.Mean != 75 || cell.N != 1 || !slices.Contains(table.Notes, "#1: fold=4 failed") {
		t.Errorf("the table is %+v", table)
	}
	results := decoded[api.ResultTable](t, l.ask("GET", "/api/results?project=p&analysis=true", tokenViewer, ""))
	if len(results.Runs) != 1 || len(results.Runs[0].Trainings) > 0 {
		t.Errorf("the results are %+v", results.Runs)
	}
}

func TestNumberedTrainingsHaveNoWinner(t *testing.T) {
	l := newLab(t)
	l.completedWith(loopOver(fsm.TrainingKey, 60, 90, 63), "--model a")
	l.completedWith(loopOver(fsm.TrainingKey, 80, 81, 82), "--model b")
	if body := l.ask("GET", "/api/results?project=p&analysis=true", tokenViewer, "").Body.String(); !strings.Contains(body, "luckiest") {
		t.Errorf("the analysis has no note: %s", body)
	}
	for by, want := range map[string]float64{"": 0, "model": 81, "model,training": 90} {
		table := decoded[api.MeanTable](t, l.ask("GET", "/api/table?project=p&by="+by, tokenViewer, ""))
		var best float64
		for _, row := range table.Rows {
			if row.Cells[0].Best {
				best = float64(row.Cells[0].Mean)
			}
		}
		hasNote := strings.Contains(fmt.Sprint(table.Notes), "to average them, group by model.")
		if best != want || hasNote != (want == 0) {
			t.Errorf("by %q, the best is %v, want %v; the notes are %q", by, best, want, table.Notes)
		}
	}
}

func TestTrainingsWithProblemsAreNamed(t *testing.T) {
	l := newLab(t)
	r := loopOver("stage", 1, 2, 3)
	r.Trainings[1].State = fsm.TrainingFailed
	r.Trainings[1].Results = nil
	r.Trainings[1].Problem = message.Plain("ValueError")
	r.Trainings[2].State = fsm.TrainingRunning
	r.Warning = message.Plain("stage=2: ValueError; plot.py failed")
	r.Caveat = message.Plain("plot.py failed")
	token := l.runningWith(r, "")
	if why := decoded[api.Explanation](t, l.ask("GET", "/api/queue/1/why", tokenViewer, "")); why.Conditions.Find(api.ConditionWarning).Message == "" {
		t.Error("the explanation has no warning")
	}
	l.finish(token, fsm.ClassUserError, 1)
	d := decoded[api.Detail](t, l.ask("GET", "/api/queue/1", tokenViewer, ""))
	if d.Conditions.Find(api.ConditionWarning).Message == "" || d.Result != nil || d.Trainings[2].State != "cut_off" {
		t.Errorf("the details are %+v", d)
	}
	const problem = "#1.2 (stage=2): ValueError"
	notes := decoded[api.MeanTable](t, l.ask("GET", "/api/table?project=p", tokenViewer, "")).Notes
	for _, want := range []string{problem, "#1: " + r.Caveat.String(), "Not averaged (failed): #1.2 (stage=2), #1.3 (stage=3)."} {
		if !slices.Contains(notes, want) {
			t.Errorf("%q lacks %q", notes, want)
		}
	}
	if body := l.ask("GET", "/api/table?text=stage%3D2", tokenViewer, "").Body.String(); !strings.Contains(body, problem) {
		t.Errorf("without metrics, the response is %s", body)
	}
}
