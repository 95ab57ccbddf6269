package server

import (
	"fmt"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// sharedLab has a sweep of two runs by ana and another by bob, in the project default. The first
// run of each has the best accuracy, and the second the best loss.
func sharedLab(t *testing.T) *lab {
	l := newLab(t)
	for _, token := range []string{tokenAna, tokenBob} {
		l.want(201, "POST", "/api/queue/add", token, `{"config": "lr: [1, 2]\ncvlab: {command: 'train {lr}'}\n"}`)
	}
	for i, value := range []fsm.Real{0.9, 0.2, 0.8, 0.1} {
		r := &fsm.Results{Metrics: []fsm.Metric{
			{Name: "val_acc", Last: value, Min: value, Max: value}, {Name: "val_loss", Last: value, Min: value, Max: value},
		}}
		l.apply(&fsm.Finish{Token: l.start(uint64(i + 1)), Node: nodeA, Class: fsm.ClassCompleted, Results: r})
	}
	return l
}

func TestGoalInTheSharedProjectIsPersonal(t *testing.T) {
	l := sharedLab(t)
	// Every reader sees a run ranked by the goal of its owner.
	expect := func(sweep uint64, metric string, best uint64) {
		t.Helper()
		for _, token := range []string{tokenAna, tokenBob, tokenAdmin} {
			run := decoded[api.Detail](t, l.want(200, "GET", fmt.Sprint("/api/queue/", sweep), token, ""))
			s := decoded[api.Sweep](t, l.want(200, "GET", fmt.Sprint("/api/sweeps/", sweep), token, ""))
			table := decoded[api.ResultTable](t, l.want(200, "GET", fmt.Sprint("/api/results?sweep=", sweep), token, ""))
			if run.Result.Ranking.Metric != metric || s.Best.ID != best || table.Runs[0].ID != best {
				t.Errorf("sweep %d: ranked by %s, with the best runs %d and %d", sweep, run.Result.Ranking.Metric, s.Best.ID, table.Runs[0].ID)
			}
		}
	}
	patch := func(token, body string) api.Project {
		t.Helper()
		return decoded[api.Project](t, l.want(200, "PATCH", "/api/projects/default", token, body))
	}

	if p := patch(tokenBob, `{"metric": "val_loss"}`); !p.Personal || p.Metric != "val_loss" {
		t.Errorf("bob sees %+v", p)
	}
	expect(1, "val_acc", 1)
	expect(3, "val_loss", 4)
	if p := decoded[api.Project](t, l.want(200, "GET", "/api/projects/default", tokenAna, "")); p.Metric != "" {
		t.Errorf("ana sees the goal %s", p.Metric)
	}

	if p := patch(tokenAdmin, `{"metric": "val_acc", "goal": "min"}`); p.Personal || !slices.Equal(p.OwnGoals, []string{"bob"}) {
		t.Errorf("the administrator sees %+v", p)
	}
	expect(1, "val_acc", 2)
	expect(3, "val_loss", 4)

	patch(tokenAna, `{"goal": "max"}`)
	patch(tokenBob, `{"metric": "", "goal": ""}`)
	expect(1, "val_acc", 1)
	expect(3, "val_acc", 4)
}

func TestRulesInTheSharedProjectArePersonal(t *testing.T) {
	l := sharedLab(t)
	rulesOf := func(token string) []string {
		return decoded[api.Project](t, l.want(200, "GET", "/api/projects/default", token, "")).Rules
	}
	l.want(200, "PATCH", "/api/projects/default", tokenAdmin, `{"add_rules": ["A {val_acc}"]}`)
	l.want(200, "PATCH", "/api/projects/default", tokenBob, `{"add_rules": ["L {val_loss}"]}`)
	if ana, bob := rulesOf(tokenAna), rulesOf(tokenBob); len(ana) != 1 || len(bob) != 2 {
		t.Errorf("ana has the rules %q, and bob %q", ana, bob)
	}
	l.want(403, "PATCH", "/api/projects/default", tokenBob, `{"remove_rules": ["A {val_acc}"]}`)
	l.want(200, "PATCH", "/api/projects/default", tokenBob, `{"remove_rules": ["A {val_acc}", "L {val_loss}"]}`)
	if bob := rulesOf(tokenBob); !slices.Equal(bob, []string{"A {val_acc}"}) {
		t.Errorf("bob still has the rules %q", bob)
	}
}
