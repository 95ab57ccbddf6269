package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func validationLoss(v float64) *fsm.Results {
	return &fsm.Results{Metrics: []fsm.Metric{{Name: "val_loss", Last: fsm.Real(v + 1), Min: fsm.Real(v), Max: 9}, {Name: "lr", Last: 1, Min: 1, Max: 1}}}
}

func TestASweepFromItsStartToTheNextOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.want(201, "POST", "/api/queue/add", tokenAna, `{"config": "project: cats\nrun_name: vit_{{lr}}\nmodel: vit\nlr: [0.001, 0.01, 0.1, 1.0]\ncvlab: {command: python train.py, max_parallel: 1}\n"}`)
		l.submit("bob", fsm.Spec{Project: "cats", Command: []string{"true"}})
		run := func(id uint64, loss float64) {
			token := l.start(id)
			time.Sleep(10 * time.Minute)
			l.apply(&fsm.Finish{Token: token, Node: nodeA, Class: fsm.ClassCompleted, Results: validationLoss(loss)})
		}
		sweep := func() api.Sweep { return decoded[api.Sweep](t, l.want(200, "GET", "/api/sweeps/3", tokenViewer, "")) }
		listed := func(query string) int {
			return len(decoded[api.SweepsAnswer](t, l.want(200, "GET", "/api/sweeps?"+query, tokenAna, "")).Sweeps)
		}
		if s := sweep(); s.ID != 1 || s.Name != "vit" || s.Total != 4 || s.Left != nil || s.Ranking != nil || s.Best != nil {
			t.Errorf("before it starts: %+v", s)
		}
		run(1, 0.5)
		second := l.start(2)
		time.Sleep(4 * time.Minute)
		if s := sweep(); s.Left == nil || *s.Left != 26*60 || *s.Ranking != (api.Ranking{Metric: "val_loss", Goal: "min", Guessed: true}) || s.EndedAt != nil {
			t.Errorf("six minutes of one run and two more of ten are left: %+v", s)
		}
		if got := []int{listed("active=true"), listed("active=false"), listed("user=me"), listed("user=bob"), listed("project=dogs")}; !slices.Equal(got, []int{1, 0, 1, 0, 0}) {
			t.Errorf("the lists have %v sweeps", got)
		}
		l.apply(&fsm.Finish{Token: second, Node: nodeA, Class: fsm.ClassCompleted, Results: validationLoss(0.2)})
		p := decoded[api.Project](t, l.want(200, "GET", "/api/projects/cats", tokenViewer, ""))
		if p.Metric != "" || p.Best != nil || p.Top.Experiment != 2 || len(p.Records) != 2 || p.Latest.Experiment != 2 || p.Sweep.ID != 1 {
			t.Errorf("the project is %+v", p)
		}
		run(3, 0.3)
		run(4, 7)
		if s := sweep(); s.EndedAt == nil || *s.Best != (api.SweepBest{ID: 2, Name: "vit_0.01", Value: 0.2}) {
			t.Errorf("at its end: %+v", s)
		}

		table := decoded[api.ResultTable](t, l.want(200, "GET", "/api/results?sweep=1&analysis=true&limit=2", tokenViewer, ""))
		if table.Total != 4 || len(table.Runs) != 2 || table.Runs[0].ID != 2 || table.Runs[1].ID != 3 || table.Keys[0].Key != "lr" || table.Analysis.Outcomes.Completed != 4 {
			t.Fatalf("the table is %+v", table)
		}
		next := table.Analysis.Next
		added := decoded[api.Added](t, l.want(201, "POST", fmt.Sprintf("/api/queue/%d/rerun", next.Experiment), tokenAna, fmt.Sprintf(`{"set": [%q]}`, next.Set[0])))
		if len(added.Experiments) != next.Count || next.Count != 5 || string(added.Experiments[1].Params[0].Value) != "0.0046" {
			t.Errorf("%+v made %+v", next, added.Experiments)
		}
	})
}

// A rerun with another value differs from its original only in that value.
func TestRerunDiffersOnlyInItsSetting(t *testing.T) {
	l := newLab(t)
	l.submit("ana", fsm.Spec{Project: "cats", Command: []string{"sh", "-c", "cd src && python train.py --batch-size 8"}})
	l.want(201, "POST", "/api/queue/1/rerun", tokenAna, `{"set": ["batch_size=64", "unused=1"]}`)
	table := decoded[api.ResultTable](t, l.want(200, "GET", "/api/results?id=1,2", tokenBob, ""))
	if len(table.Keys) != 1 || table.Keys[0].Key != "batch-size" || len(table.Runs[0].Settings) != 1 || len(table.Runs[1].Settings) != 1 {
		t.Errorf("the table is %+v", table)
	}
}

func TestResultsOfCommandsAndOfNumbersThatAreGone(t *testing.T) {
	l := newLab(t)
	for i, lr := range []string{"0.1", "1e-2"} {
		l.submit("ana", fsm.Spec{Project: "cats", Command: []string{"python", "train.py", "--lr", lr, "--api-key", canary(i)}})
	}
	table := decoded[api.ResultTable](t, l.want(200, "GET", "/api/results?id=1,2,77", tokenBob, ""))
	if got := table.Runs[0].Settings; string(got[0].Value) != "0.01" || table.Same[0].Key != "command" || !slices.Equal(table.Missing, []uint64{77}) {
		t.Errorf("the table is %+v", table)
	}
	if body := l.want(200, "GET", "/api/results?project=cats", tokenBob, "").Body.String(); strings.Contains(body, "c4n4ry") {
		t.Errorf("a secret is shown: %s", body)
	}
	l.want(400, "GET", "/api/results?id=x", tokenBob, "")
	l.want(404, "GET", "/api/sweeps/77", tokenBob, "")
}
