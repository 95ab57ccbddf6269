//go:build full

package faults

import (
	"testing"

	"github.com/deveronica/cvlab/cmd/internal/harness/history"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestOnlyARecordedFailureIsExcused(t *testing.T) {
	// The zero exit code of these events stands for the code that the witness exited with.
	exited := history.History{{Experiment: 7, Attempt: 1, Last: true}}
	running := history.History{{Experiment: 7, Attempt: 1}}
	for name, c := range map[string]struct {
		h       history.History
		attempt api.Attempt
		want    bool
	}{
		"failed":        {exited, api.Attempt{Number: 1, Class: fsm.ClassUserError, ExitCode: new(0)}, true},
		"still running": {running, api.Attempt{Number: 1, Class: fsm.ClassUserError, ExitCode: new(0)}, false},
		"other code":    {exited, api.Attempt{Number: 1, Class: fsm.ClassUserError, ExitCode: new(3)}, false},
		"lost":          {exited, api.Attempt{Number: 1, Class: fsm.ClassNodeLost}, false},
		"completed":     {exited, api.Attempt{Number: 1, Class: fsm.ClassCompleted, ExitCode: new(0)}, false},
	} {
		d := api.Detail{Attempts: []api.Attempt{c.attempt},
			ID: 7}
		if got := excused(c.h, d, 1); got != c.want {
			t.Errorf("%s: excused = %v, want %v", name, got, c.want)
		}
	}
}
