//go:build full

package browser

import (
	"fmt"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
)

// seedLoop adds a run whose first three seeds reach the scores, and whose fourth crashes.
func (l *lab) seedLoop(model string, scores ...fsm.Real) {
	l.submit("minji", "project: loop\nmodel: "+model+"\ncvlab: {command: train}\n", spec.Request{})
	token := l.plan()[0]
	reached := func(v fsm.Real) *fsm.Results {
		return &fsm.Results{Metrics: []fsm.Metric{{Name: "val_acc", Last: v, Max: v}}}
	}
	r := reached((scores[0] + scores[1] + scores[2]) / 3)
	for i, score := range append(scores, 10) {
		r.Trainings = append(r.Trainings, fsm.Training{
			Params: []fsm.Param{{Key: "seed", Value: fmt.Append(nil, i+1)}},
			State:  fsm.TrainingFinished, Averaged: i < 3, Results: reached(score),
		})
		s := curve(fmt.Sprintf("#%d/val_acc", i+1), 10, 0, float64(score))
		s.Training = i + 1
		l.change(func() { l.series[token] = append(l.series[token], s) })
	}
	r.Trainings[3].State = fsm.TrainingFailed
	r.Trainings[3].Problem = message.Plain("ValueError")
	r.Warning = message.Plain("seed=4: ValueError")
	node := l.state.View().Attempt(token).Node
	l.apply("machinery", &fsm.Finish{Token: token, Node: node, Class: fsm.ClassCompleted, ExitCode: new(0), Results: r})
}

func TestTrainingsOfALoop(t *testing.T) {
	l := newLab(t)
	l.seedLoop("lucky", 60, 90, 63)
	l.seedLoop("steady", 80, 81, 82)
	x := l.open("/runs/1")
	wantLines := func(names ...string) {
		t.Helper()
		x.click(`button[aria-label="Show val_acc in full screen"]`)
		for _, name := range names {
			x.read(name, "dialog .legend")
		}
	}
	x.read("Warning: seed=4: ValueError")
	x.read("mean of 3", ".mainvalues")
	x.column(".trainings", "Parameters", "seed=1", "seed=2", "seed=3", "seed=4")
	x.picture("trainings")
	wantLines("seed=1", "seed=4")

	x.goTo("/projects/loop")
	x.column(".table", "seed", "", "1", "2", "3", "4", "", "1", "2", "3", "4")
	x.read("81", ".table .best")
	x.picture("trainings-project")
	wantLines("#2.3")

	x.goTo("/projects/loop?group=*")
	x.column(".table", "n", "3 + 1 failed", "3 + 1 failed")

	x.goTo("/compare?id=1,2")
	wantLines("#1.2", "#2.2")

	l.apply("minji", &fsm.SaveReport{Title: new("Loop"), Text: new("```chart\nproject: loop\n```\n")})
	x.goTo("/reports/1")
	wantLines("#1.2", "#2.2")
}

func TestSummaryBesideTrainings(t *testing.T) {
	l := newLab(t)
	l.seedLoop("lucky", 60, 90, 63)
	e := l.state.View().Experiment(1)
	l.change(func() { l.series[e.Token] = append(l.series[e.Token], curve("val_auc", 10, 0, 75)) })
	x := l.open("/runs/1")
	x.click(`button[aria-label="Show val_auc in full screen"]`)
	x.read("#1", "dialog .legend")

	summary := &fsm.Results{Metrics: []fsm.Metric{{Name: "val_auc", Last: 75, Max: 75}}}
	for _, training := range e.Results.Trainings {
		training.Averaged = false
		summary.Trainings = append(summary.Trainings, training)
	}
	node := l.state.View().Attempt(e.Token).Node
	l.apply("machinery", &fsm.Measure{Node: node, Again: true, Runs: []fsm.Measured{{Token: e.Token, Results: *summary}}})
	x.goTo("/projects/loop")
	x.read("75", ".table")
	x.click(`button[aria-label="Show val_auc in full screen"]`)
}

func TestQueueShowsParametersThatWereNotSwept(t *testing.T) {
	l := newLab(t)
	l.submit("minji", "lr: [0.3, 0.1]\ncvlab: {command: 'train --lr {lr}'}\n", spec.Request{})
	l.submit("minji", "cvlab: {command: train --lr 0.2}\n", spec.Request{})
	l.open("/queue?columns=lr&sort=lr").column(".table", "lr", "0.1", "0.2", "0.3")
}
