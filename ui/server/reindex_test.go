package server

import (
	"context"
	"net/http"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// rereadingCharts commits new results in a reindex.
type rereadingCharts struct {
	chartsOf
	again *fsm.Measure
}

func (c rereadingCharts) Reindex(context.Context, string) (api.Reindexed, error) {
	c.l.apply(c.again)
	return api.Reindexed{}, nil
}

func TestReindexNamesWhatLosesItsMetric(t *testing.T) {
	l := newLab(t)
	results := func(name string) fsm.Results {
		return fsm.Results{Metrics: []fsm.Metric{{Name: name, Last: 1, Min: 1, Max: 2}, {Name: "acc"}}}
	}
	token := l.start(l.submit("ana", fsm.Spec{Project: "gan"}))
	l.apply(&fsm.Finish{Token: token, Node: nodeA, Class: fsm.ClassCompleted, Results: new(results("loss.1"))})
	for _, c := range []fsm.Command{
		&fsm.SetProject{Name: "gan", Metric: new("loss.1"), Goal: new(fsm.Min)},
		&fsm.SaveView{Name: "low", Page: "/queue", Query: "find=loss.1%3C2+lr%3E0"},
		&fsm.SaveView{Name: "intact", Page: "/projects/gan", Project: "gan", Query: "sort=max:acc"},
		&fsm.SaveReport{Title: new("Week 1"), Text: new("```chart\nproject: gan\nmetrics: acc, loss.1\n```\n")},
	} {
		l.Apply(t, "ana", c)
	}
	again := &fsm.Measure{Node: nodeA, Again: true, Runs: []fsm.Measured{{Token: token, Results: results("G_loss")}}}
	l.restart(func(o *Options) { o.Charts = rereadingCharts{chartsOf{l}, again} })

	const missing = " loss.1, which is missing from 1 run "
	const choices = " (cvlab metrics 1 lists the choices for NAME))"
	for _, want := range [][]string{{
		"the goal of project gan is" + missing + "(set the goal again: cvlab project set gan --metric G_loss --goal min)",
		`the view "low" of ana on /queue uses` + missing + "(open the view, choose G_loss instead, and save it again)",
		`report 1 "Week 1" of ana uses` + missing + "(edit the report, and write G_loss instead)",
	}, {
		"the goal of project gan is" + missing + "(set the goal again: cvlab project set gan --metric NAME --goal min" + choices,
		`report 1 "Week 1" of ana uses` + missing + "(edit the report, and write NAME instead" + choices,
	}} {
		var got []string
		for _, w := range decoded[api.ReindexAnswer](t, l.ask("POST", "/api/projects/reindex", tokenAna, "")).Warnings {
			got = append(got, w.String())
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	}
}

func TestAFormerGoalIsReportedOnlyIfTheRaiseLeavesIt(t *testing.T) {
	l := newLab(t)
	l.setState(fsm.New())
	l.apply(&fsm.Found{Version: fsm.Floor, Cluster: "c1", Name: "vision", Node: fsm.Node{ID: nodeA, Name: "gpu1", CPUSlots: 4}})
	l.apply(&fsm.Grant{Access: fsm.Access{ID: "id-ana", Kind: fsm.AccessUser, User: "ana", Role: fsm.Member, Secret: signin.SecretOf(tokenAna)}})
	l.restart(func(*Options) {})
	for project, names := range map[string][]string{"clear": {"G_loss"}, "ambiguous": {"G_loss", "box_loss"}} {
		l.apply(&fsm.SetProject{Name: project, Metric: new("loss.1"), Goal: new(fsm.Min)})
		for _, name := range names {
			id := l.submit("ana", fsm.Spec{Project: project, Command: []string{"train"}})
			results := &fsm.Results{Metrics: []fsm.Metric{{Name: name, Former: []string{"loss.1"}}}}
			l.apply(&fsm.Finish{Token: l.start(id), Node: nodeA, Class: fsm.ClassCompleted, Results: results})
		}
	}
	isReported := func(project string) bool {
		return len(decoded[api.Project](t, l.want(http.StatusOK, "GET", "/api/projects/"+project, tokenAna, "")).Warnings) > 0
	}
	if isReported("clear") {
		t.Error("there is a warning about a goal that the raise will migrate")
	}
	l.apply(&fsm.Raise{Version: fsm.Version20})
	if isReported("clear") || !isReported("ambiguous") {
		t.Errorf("after the raise, warnings for the clear goal: %v, for the ambiguous one: %v", isReported("clear"), isReported("ambiguous"))
	}
}
