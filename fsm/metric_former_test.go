package fsm_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
)

func formerly(name string, former ...string) fsm.Metric {
	return fsm.Metric{Name: name, Last: 1, Min: 1, Max: 2, Former: former}
}

// finishWith completes the first run of a spec with the given metrics.
func (l *lab) finishWith(s fsm.Spec, metrics ...fsm.Metric) uint64 {
	id := l.ok(&fsm.Submit{Spec: s}).Experiments[0]
	l.ok(&fsm.Finish{Token: l.run(id, "a", "a-0"), Node: "a", Class: fsm.ClassCompleted, Results: &fsm.Results{Metrics: metrics}})
	return id
}

func specIn(project string) fsm.Spec {
	s := sweep(1)
	s.Project = project
	return s
}

func TestRaiseMigratesGoals(t *testing.T) { formerGoalsLog(t) }

func formerGoalsLog(t *testing.T) [][]byte {
	l := foundedAs(t, fsm.Version19)
	cases := []struct {
		project string
		runs    []fsm.Metric
		want    string
	}{
		{"gan", []fsm.Metric{formerly("G_loss", "loss.1", "other"), formerly("G_loss")}, "G_loss"},
		{"detection", []fsm.Metric{formerly("box_loss", "LOSS.1")}, "box_loss"},
		{"two meanings", []fsm.Metric{formerly("G_loss", "loss.1", "other"), formerly("box_loss", "loss.1")}, "loss.1"},
		{"not reindexed", []fsm.Metric{formerly("loss.1"), formerly("G_loss", "loss.1")}, "loss.1"},
		{"found by its end", []fsm.Metric{formerly("val/loss.1"), formerly("G_loss", "loss.1")}, "loss.1"},
	}
	for _, c := range cases {
		l.ok(&fsm.SetProject{Name: c.project, Metric: new("loss.1"), Goal: new(fsm.Min)})
		for _, m := range c.runs {
			l.finishWith(specIn(c.project), m)
		}
	}
	l.ok(&fsm.SetProject{Name: fsm.SharedProject, For: "ana", Metric: new("PSNR"), Goal: new(fsm.Max)})
	l.finishWith(specIn(fsm.SharedProject), formerly("Y_PSNR", "PSNR"))
	search := specIn("gan")
	search.Search = &fsm.Search{Method: fsm.SearchRandom, Trials: 2, Metric: "loss.1", Goal: fsm.Min, Ranges: []fsm.Range{{Key: "lr", Max: 1}}}
	batch := l.ok(&fsm.Submit{Spec: search}).Experiments[0]
	if v := l.state.View(); v.CurrentName(v.Batch(batch), "loss.1") != "G_loss" {
		t.Error("before the raise, a trial would not find the metric of its search")
	}

	l.ok(&fsm.Raise{Version: fsm.Version20})
	v := l.state.View()
	for _, c := range cases {
		if got := v.Project(c.project).Metric; got != c.want {
			t.Errorf("the goal of %s is %s, want %s", c.project, got, c.want)
		}
	}
	if own, objective := v.Project(fsm.SharedProject).Own["ana"].Metric, v.Batch(batch).Spec.Search.Metric; own != "Y_PSNR" || objective != "G_loss" {
		t.Errorf("the personal goal is %s, and that of the search %s", own, objective)
	}
	for e := range v.Experiments() {
		if e.Results == nil {
			continue
		}
		goal := v.ScoringOf(e).Metric
		if e.ResultFor(goal, fsm.Min).Value != 1 {
			t.Errorf("run %d of %s is no longer ranked", e.ID, e.Project)
		}
		if former := e.Results.Metrics[0].Former; slices.ContainsFunc(former, func(name string) bool { return name != goal }) {
			t.Errorf("run %d of %s still has the names %q", e.ID, e.Project, former)
		}
	}
	if got, want := digest(restored(t, snapshot(t, l.state))), digest(l.state); got != want {
		t.Errorf("a snapshot has the digest %s, want %s", got, want)
	}

	results := &fsm.Results{Metrics: []fsm.Metric{formerly("G_loss", "loss.1")}}
	imported := l.ok(&fsm.Import{Node: "a", Origin: "o", Spec: specIn("gan"), StartedAt: epoch, EndedAt: epoch, Class: fsm.ClassCompleted, Results: results})
	for _, id := range []uint64{imported.Experiments[0], l.finishWith(specIn("gan"), results.Metrics...)} {
		if former := l.experiment(id).Results.Metrics[0].Former; len(former) > 0 {
			t.Errorf("run %d has arrived with the names %q", id, former)
		}
	}
	return l.log
}

func TestRaiseMigratesViewsAndReports(t *testing.T) { formerTextsLog(t) }

func formerTextsLog(t *testing.T) [][]byte {
	l := foundedAs(t, fsm.Version19)
	gan := specIn("gan")
	gan.Command = []string{"train.py", "--lr", "0.1"}
	l.finishWith(gan, formerly("G/loss", "loss.1"), formerly("G_lr", "lr"), formerly("Y_PSNR", "PSNR"))
	l.finishWith(specIn("detection"), formerly("box_loss", "loss.1"))

	views := []struct{ page, project, query, want string }{
		{
			"/projects/gan", "gan",
			"columns=lr+min%253Aloss.1+last%253Alr&sort=-max%3APSNR&text=PSNR%3E30+lr%3C1+PSNR&axes=%7B%22min%3Aloss.1%22%3A%7B%7D%7D&x=%7e",
			"columns=lr+min%253AG%252Floss+last%253AG_lr&sort=-max%3AY_PSNR&text=Y_PSNR%3E30+lr%3C1+PSNR&axes=%7B%22min%3AG%2Floss%22%3A%7B%7D%7D&x=%7e",
		},
		{"/queue", "", "columns=PSNR,loss.1&find=max.PSNR>=.5&sort=%", "columns=Y_PSNR%2Closs.1&find=max.Y_PSNR%3E%3D.5&sort=%"},
	}
	for _, c := range views {
		l.ok(&fsm.SaveView{Name: "mine", Page: c.page, Project: c.project, Query: c.query})
	}
	// «a|b» is a before the raise, and b after it.
	report := strings.ReplaceAll(`# PSNR
metrics: PSNR
'''chart
title: PSNR
project: gan
Metrics: [«PSNR|Y_PSNR», "«loss.1|G/loss»", PSNR2]
# rank: PSNR
'''
''''markdown
'''chart
metrics: PSNR
'''
''''
~~~table
runs: 2
rank: «loss.1|box_loss»
columns: lr, last.«loss.1|box_loss»:min
search: «loss.1|box_loss»<2 name:loss.1
~~~
'''table
runs: 1-2
columns: loss.1, «PSNR|Y_PSNR»`, "'", "`")
	choice := regexp.MustCompile(`«(.*?)\|(.*?)»`)
	id := l.ok(&fsm.SaveReport{Title: new("PSNR"), Text: new(choice.ReplaceAllString(report, "$1"))}).Saved

	l.ok(&fsm.Raise{Version: fsm.Version20})
	for i, c := range views {
		if got := l.state.View().SavedView(uint64(i + 1)).Query; got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
	if diff := cmp.Diff(choice.ReplaceAllString(report, "$2"), l.state.View().Report(id).Text); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if r := l.do(&fsm.SaveReport{ID: id, Text: new("stale"), Seen: 1}); r.Code != fsm.Outdated {
		t.Errorf("an editor that was open during the raise gets %s", r.Code)
	}
	return l.log
}

func TestRunThatLosesItsGoalGetsNotice(t *testing.T) {
	l := foundedAs(t, fsm.Version20)
	l.ok(&fsm.SetProject{Name: "p", Metric: new("loss.1"), Goal: new(fsm.Min)})
	token := l.experiment(l.finishWith(specIn("p"), formerly("loss.1"))).Token
	for _, losesMetric := range []bool{true, false} {
		l.now = l.now.Add(time.Hour)
		l.ok(&fsm.Measure{Node: "a", Again: true, Runs: []fsm.Measured{{Token: token, Results: fsm.Results{Metrics: []fsm.Metric{formerly("G_loss")}}}}})
		if since := l.state.View().Project("p").KeepSince; since.Equal(l.now) != losesMetric {
			t.Errorf("at %v, the notice period starts at %v", l.now, since)
		}
	}
}
