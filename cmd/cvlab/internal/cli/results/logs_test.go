package results

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestOutcome(t *testing.T) {
	code := func(n int) *int { return &n }
	for _, c := range []struct {
		name string
		f    api.FinalStatus
		want int
	}{
		{"completed", api.FinalStatus{Status: fsm.Completed, ExitCode: code(0)}, 0},
		{"failed", api.FinalStatus{Status: fsm.Failed, ExitCode: code(3)}, 3},
		{"killed", api.FinalStatus{Status: fsm.Failed, ExitCode: code(137)}, 137},
		{"lost", api.FinalStatus{Status: fsm.Failed}, 1},
		{"failed with 0, such as at its time limit", api.FinalStatus{Status: fsm.Failed, ExitCode: code(0)}, 1},
		{"cancelled while it waited", api.FinalStatus{Status: fsm.Cancelled}, 1},
		{"absurd", api.FinalStatus{Status: fsm.Failed, ExitCode: code(256)}, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			err := outcome(7, c.f)
			if c.want == 0 {
				if err != nil {
					t.Errorf("got %v", err)
				}
				return
			}
			if got := cli.ExitCode(err); got != c.want || !strings.Contains(err.Error(), "run 7") {
				t.Errorf("got %d %v, want %d and the experiment's number", got, err, c.want)
			}
		})
	}
}
