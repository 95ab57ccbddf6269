//go:build full

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

// A member's rule in the shared project reads only her runs, also after an export and an import.
func TestOwnRulesReadOnlyOwnRuns(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 1, "--cpu-slots", "2")
	m := l.machines[0]
	ana := m.member(l.tokenOf("ana"))
	bo := m.member(l.tokenOf("bo"))
	for _, user := range []*person{ana, bo} {
		user.must("run", "--gpus", "0", "--", "sh", "-c", "echo '<1> got 7'; echo '<2> got 9'")
	}
	l.ended(m, "1", fsm.Completed)
	l.ended(m, "2", fsm.Completed)
	_, said, code := bo.cvlab("project", "set", "default", "--read", "<{epoch}> got {gain}", "--goal", "max")
	if code != 0 || !strings.Contains(said, "only to your own runs") {
		t.Fatalf("exit code %d: %s", code, said)
	}
	wantRuleOfBo := func(m *machine) {
		t.Helper()
		m.lab.eventually(30*time.Second, "bo's run to be read", func() bool { return m.lab.get(m, 2).Metrics["gain"].Max == 9 })
		if _, has := m.lab.get(m, 1).Metrics["gain"]; has {
			t.Error("bo's rule has read ana's run")
		}
		p, err := m.client().Project(t.Context(), "default")
		if err != nil || p.Rules != nil || p.Metric != "" || strings.Join(p.OwnGoals, " ") != "bo" {
			t.Errorf("the administrator sees %+v, %v", p, err)
		}
	}
	wantRuleOfBo(m)

	dir := t.TempDir()
	m.must("project", "export", "--all", "-o", dir)
	other := newLab(t, 1).machines[0]
	other.must("project", "import", dir)
	wantRuleOfBo(other)
}
