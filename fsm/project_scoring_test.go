package fsm_test

import (
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestOwnScoringAppliesOverTheCommonOne(t *testing.T) {
	l := foundedAs(t, fsm.Version19)
	scoringOf := func(user string) fsm.Scoring {
		v := l.state.View()
		return v.Scoring(v.Scope(fsm.SharedProject, user))
	}
	l.ok(&fsm.SetProject{Name: fsm.SharedProject, For: "bo", Metric: new("loss"), Goal: new(fsm.Min), AddRules: []string{"L {loss}"}})
	if s := scoringOf("ana"); s.Metric != "" || s.Rules != nil {
		t.Errorf("bo's settings gave ana %+v", s)
	}
	l.ok(&fsm.SetProject{Name: fsm.SharedProject, Metric: new("acc"), Goal: new(fsm.Max), AddRules: []string{"A {acc}"}})
	if s := scoringOf("ana"); s.Metric != "acc" || !slices.Equal(s.Rules, []string{"A {acc}"}) {
		t.Errorf("ana has %+v", s)
	}
	if s := scoringOf("bo"); s.Metric != "loss" || s.Goal != fsm.Min || !slices.Equal(s.Rules, []string{"A {acc}", "L {loss}"}) {
		t.Errorf("bo has %+v", s)
	}
	l.ok(&fsm.SetProject{Name: fsm.SharedProject, For: "bo", Metric: new(""), RemoveRules: []string{"L {loss}"}})
	if p := l.state.View().Project(fsm.SharedProject); p.Own != nil || scoringOf("bo").Metric != "acc" {
		t.Errorf("after bo removed her settings: %+v", p)
	}
}

func TestOwnScoringNeedsItsVersion(t *testing.T) {
	foundedAs(t, fsm.Version18).refuses(&fsm.SetProject{Name: fsm.SharedProject, For: "bo"}, "state.version_too_low")
}

// Retention spares a user's best run by her own goal, and gives notice when she removes the goal.
func TestOwnGoalKeepsTheBestRun(t *testing.T) {
	c := &calendar{lab: foundedAs(t, fsm.Version19), deleted: map[uint64]int{}, project: fsm.SharedProject}
	best := c.ends(0.1)
	worse := c.ends(0.5)
	owner := c.experiment(best).User
	c.ok(&fsm.SetProject{Name: fsm.SharedProject, Keep: new(fsm.Keep("240h0m0s"))})
	c.ok(&fsm.SetProject{Name: fsm.SharedProject, For: owner, Metric: new("loss"), Goal: new(fsm.Min)})
	c.until(30)
	if c.deleted[best] != 0 || c.deleted[worse] == 0 {
		t.Fatalf("deleted on these days: %v", c.deleted)
	}
	c.ok(&fsm.SetProject{Name: fsm.SharedProject, For: owner, Metric: new("")})
	c.until(60)
	if want := 30 + int(fsm.KeepNotice/day); c.deleted[best] != want {
		t.Errorf("the former best run was deleted on day %d, want %d", c.deleted[best], want)
	}
}
