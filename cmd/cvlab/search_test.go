//go:build full

package main

import (
	"strings"
	"testing"
)

// Two trials learn and complete. The third has a learning rate at which it learns nothing, and is
// stopped early.
func TestSearchFromTheCommandLine(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1)
	m := l.machines[0]
	says := func(out string, parts ...string) {
		t.Helper()
		for _, part := range parts {
			if !strings.Contains(out, part) {
				t.Errorf("%q is missing in:\n%s", part, out)
			}
		}
	}
	run := func(more ...string) string {
		return m.must(append(append([]string{"run", "--name", "lr{{lr}}", "--max-parallel", "1", "--search", "method=random", "--search", "stop=halving",
			"--search", "ranges.lr=[0.01, 0.02, 1.0e-9]"}, more...),
			"--", "bash", "-c", `case {lr} in 1.0e-9) n=10000;; *) n=4;; esac; exec "$0" example train --lr {lr} --epochs $n`, l.program())...)
	}
	// A seed's preview shows which trial comes last.
	var seed string
	for seed = range strings.FieldsSeq("seed=1 seed=2 seed=3 seed=4 seed=5 seed=6 seed=7 seed=8") {
		if preview := run("--dry-run", "--search", seed); strings.Contains(preview, "3  lr=1.0e-9") {
			says(preview, "Would add 3 runs", "3 trials with random values, 1 in parallel, seed", "lr: 0.01, 0.02, 1.0e-9")
			break
		}
	}
	run("--hold", "--search", seed)
	says(m.must("show", "3"), "3  lr?")
	if _, errs, code := m.cvlab("rerun", "3"); code == 0 || !strings.Contains(errs, "no values yet") {
		t.Errorf("a trial without values is run again: %d, %s", code, errs)
	}
	m.must("release", "1-3")
	says(m.must("wait", "--sweep", "1"), "3 cancelled", "(stopped early)")
	says(m.must("show", "3"), "lr1.0e-9", "Stopped early: at step", "rank 3 of 3 trials")
	says(m.must("search", "2"), "1: 2 completed, 1 stopped early", "highest accuracy (guessed)", "best       run")

	m.must("rerun", "--hold", "3")
	says(m.must("show", "4"), "lr1.0e-9")
	if _, errs, code := m.cvlab("search", "4"); code == 0 || !strings.Contains(errs, "not part of a search") {
		t.Errorf("a repeated trial is still searched: %d, %s", code, errs)
	}
}
