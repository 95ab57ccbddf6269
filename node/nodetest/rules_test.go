//go:build full

package nodetest_test

import (
	"context"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

func TestRulesCorrectResults(t *testing.T) {
	needs.Slow(t)
	m := nodetest.Start(t, 1).Nodes[0]
	x := m.Client()
	ctx := t.Context()
	const prints = `printf 'step,val_acc\n1,0.5\n' > m.csv; echo '<2> gain 7'; echo '<4> gain 9'`
	ended := m.Run(prints)
	m.WaitStatus(ended, fsm.Completed)
	running := m.Run(prints + "; sleep 600")
	rules := []string{"<{epoch}> gain {gain}"}
	until(t, "both runs to match", func(ctx context.Context) bool {
		p, err := x.PreviewRules(ctx, api.RulesRequest{Project: "default", Rules: []string{rules[0], "none {x}"}})
		return err == nil && p.Rules[0].Matches == 4 && p.Rules[0].Samples[3].Values["gain"] == 9 && len(p.Warnings) == 1
	})
	for want, rule := range map[string]string{"--goal": rules[0], "example: ": "gain 7"} {
		if _, err := x.PatchProject(ctx, "default", api.ProjectPatch{AddRules: &[]string{rule}}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", rule, err, want)
		}
	}
	change := func(patch api.ProjectPatch) (p api.Project) {
		t.Helper()
		if _, err := x.PatchProject(ctx, "default", patch); err != nil {
			t.Fatal(err)
		}
		until(t, "new results", func(ctx context.Context) bool {
			var err error
			p, err = x.Project(ctx, "default")
			return err == nil && p.Rereading == 0
		})
		return p
	}

	p := change(api.ProjectPatch{AddRules: &rules, Goal: new("max")})
	if p.Best == nil || p.Best.Value != 9 || p.Ranking.Guessed || len(p.Warnings) > 0 {
		t.Errorf("with a rule: %+v", p)
	}
	for _, id := range []uint64{ended, running} {
		if d, err := x.Get(ctx, id); err != nil || d.Metrics["gain"].Max != 9 || d.Metrics["val_acc"].Max != 0.5 {
			t.Errorf("experiment %d has %+v, %v", id, d.Metrics, err)
		}
	}
	if p = change(api.ProjectPatch{RemoveRules: &rules}); p.Metric != "" || strings.Join(p.Metrics, " ") != "val_acc" {
		t.Errorf("without the rule: %+v", p)
	}
	if p = change(api.ProjectPatch{Metric: new("val_accuracy5")}); len(p.Warnings) != 1 || !strings.Contains(p.Warnings[0].Hint, "val_acc;") {
		t.Errorf("an unknown goal: %+v", p.Warnings)
	}
	if p = change(api.ProjectPatch{AddRules: &rules}); p.Metric != "val_accuracy5" {
		t.Errorf("a rule replaced the chosen goal with %s", p.Metric)
	}
}
