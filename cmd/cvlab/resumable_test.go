//go:build full

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

func TestTimeSlicingCommands(t *testing.T) {
	l := newLab(t, 1, "--sim-gpus", "1")
	m, _ := l.leader()
	printed := func(args string) (string, int) {
		stdout, stderr, code := m.cvlab(strings.Fields(args)...)
		return strings.Join(strings.Fields(stdout+stderr), " "), code
	}
	for _, c := range []struct {
		args, want string
		code       int
	}{
		{"admin scheduling", "time-slicing on", 0},
		{"admin scheduling --min-slice 1h30m", "min-slice 1h30m", 0},
		{"admin scheduling --time-slicing maybe", "Invalid --time-slicing", exitUsage},
		{"run --resumable no -- true", "--resumable=false", exitUsage},
		{"run --resumable --gpus 1 --time-limit 5h -- sleep 600", "", 0},
		{"resumable 1", "yes: its owner declared", 0},
		{"run --resumable=false --hold -- true", "", 0},
		{"show 2", "resumable no: its owner opted out", 0},
		{"resumable 2 auto", "resumable now auto: 2", 0},
		{"resumable 2", "no: its script has not been seen to resume", 0},
		{"resumable 2 1", "Missing yes, no or auto", exitUsage},
		{"resumable 2 perhaps", `Invalid value "perhaps"`, exitUsage},
		{"resumable", "No program has been seen", 0},
		{"queue --status paused", "0 pending, 0 running", 0},
		{"cancel --status paused", "match", exitFailed},
		{"cancel --status paused,held", "have the status pending", exitUsage},
		{"gpu fair-share", "resumable run is charged as 0.", 0},
		{"limit set --everyone --high no", "everyone unlimited unlimited unlimited no no", 0},
		{"admin scheduling --time-slicing off", "time-slicing off", 0},
	} {
		if got, code := printed(c.args); code != c.code || !strings.Contains(got, c.want) {
			t.Errorf("cvlab %s: exit code %d, %q; want %d, %q", c.args, code, got, c.code, c.want)
		}
	}
	if got, code := printed("resumable clear 1"); code == 0 || !strings.Contains(got, "nothing to clear") {
		t.Errorf("clearing a missing record: exit code %d, %q", code, got)
	}

	l.waitStatus(m, 1, fsm.Running)
	for args, want := range map[string]string{
		"queue":                          "m left",
		"machine list":                   "Available on one machine: 1 GPU at ",
		"run --dry-run --gpus 1 -- true": "Expected start: about ",
	} {
		// Estimates need a recent health report.
		l.eventually(time.Minute, "cvlab "+args+" prints "+want, func() bool {
			got, _ := printed(args)
			return strings.Contains(got, want)
		})
	}
	m.must("cancel", "1")
}
