package results

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

func TestASweepsErrorStaysOutOfAPipe(t *testing.T) {
	sweep := api.Sweep{ID: 7, Failure: &api.SweepFailure{Error: "KeyError: 'lr'", Experiment: 8, Count: 3, Nodes: []string{"gpu1", "gpu2"}, HeldUntil: &time.Time{}}}
	terminal := &term.Buffer{Width: 120}
	pipe := &bytes.Buffer{}
	stderr := &bytes.Buffer{}
	printFailure(&term.IO{Stdout: terminal}, sweep)
	printFailure(&term.IO{Stdout: pipe, Stderr: stderr}, sweep)
	for _, want := range []string{"KeyError: 'lr'", "in 3 runs on gpu1, gpu2", "cvlab logs 8", "cvlab release --sweep 7"} {
		if !strings.Contains(terminal.String(), want) || !strings.Contains(stderr.String(), want) || pipe.Len() > 0 {
			t.Errorf("want %q on the terminal %q and on standard error %q, and an empty pipe %q", want, terminal, stderr, pipe)
		}
	}
}
