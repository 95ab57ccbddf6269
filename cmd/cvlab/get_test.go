//go:build full

package main

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

func TestGetPointsToEarlierAttempts(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 1, "--cpu-slots", "1")
	m, _ := l.leader()
	m.must("run", "--no-code", "--gpus", "0", "--", "sh", "-c", "rm model.pt || { echo 1 >model.pt; exit 1; }")
	l.waitStatus(m, 1, fsm.Failed)
	m.must("retry", "1")
	l.waitStatus(m, 1, fsm.Completed)
	for args, want := range map[string]string{
		"get 1 model.pt":             "An earlier attempt may have it: cvlab files 1 --attempt 1",
		"get 1 other.pt --attempt 1": "List its files with: cvlab files 1 --attempt 1",
	} {
		if _, stderr, code := m.cvlab(append(strings.Fields(args), "-o", t.TempDir())...); code == 0 || !strings.Contains(stderr, want) {
			t.Errorf("cvlab %s: exit code %d, %q; want %q", args, code, stderr, want)
		}
	}
	m.must("get", "1", "model.pt", "--attempt", "1", "-o", t.TempDir())
}
