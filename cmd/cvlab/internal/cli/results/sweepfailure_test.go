package results

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

func TestASweepsErrorIsPrinted(t *testing.T) {
	sweep := api.Sweep{ID: 7, Failure: &api.SweepFailure{Error: "KeyError: 'lr'", Experiment: 8, Count: 3, Nodes: []string{"gpu1", "gpu2"}, HeldUntil: &time.Time{}}}
	var out bytes.Buffer
	printFailure(&term.IO{Stdout: &out}, sweep)
	for _, want := range []string{"KeyError: 'lr'", "in 3 runs on gpu1, gpu2", "cvlab logs 8", "cvlab release --sweep 7"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q:\n%s", want, &out)
		}
	}
}
