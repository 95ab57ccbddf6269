//go:build full

package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestMine(t *testing.T) {
	l := newLab(t, 1)
	m, _ := l.leader()
	broken := l.submit(m, api.AddRequest{Name: "broken", Command: []string{"sh", "-c", "echo 'ValueError: no such class' >&2; exit 3"}, Retries: new(0)})
	sweep := l.submit(m, api.AddRequest{Name: "tune", Config: "device: cpu\nlr: [1, 2]\ncvlab: {command: \"true\"}\n"})
	l.submit(m, api.AddRequest{Name: "later", Command: []string{"true"}, Hold: true})
	m.must("cancel", word(l.submit(m, api.AddRequest{Name: "unwanted", Command: []string{"true"}, Hold: true})))
	l.waitStatus(m, broken, fsm.Failed)
	l.waitStatus(m, sweep, fsm.Completed)
	l.waitStatus(m, sweep+1, fsm.Completed)

	for range 2 { // an immediate second call shows the same news
		out := m.must("mine")
		got := strings.Join(strings.Fields(out), " ")
		for _, want := range []string{"broken failed", "ValueError: no such class", "sweep 2 tune 2 completed", "Running: none", "later held", "Your share"} {
			if !strings.Contains(got, want) || strings.Contains(got, "unwanted") {
				t.Fatalf("want %q, and not what was cancelled, in:\n%s", want, out)
			}
		}
	}
	if out := m.must("mine", "--since", "now"); strings.Contains(out, "broken") {
		t.Errorf("--since now shows what ended before:\n%s", out)
	}
	if _, stderr, code := m.cvlab("mine", "--since", "soon"); code == 0 || !strings.Contains(stderr, "soon") {
		t.Errorf("--since soon: exit code %d, %s", code, stderr)
	}
	var x struct {
		Ended, Waiting []api.Experiment
		Sweeps         []api.Sweep
	}
	if err := json.Unmarshal([]byte(m.must("mine", "--json")), &x); err != nil || len(x.Ended) != 3 || len(x.Sweeps) != 1 || len(x.Waiting) != 1 {
		t.Errorf("as JSON: %+v, %v", x, err)
	}
}
