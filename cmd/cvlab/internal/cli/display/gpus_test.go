package display

import (
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

// Kept.Text has the released wording, which the catalog repeats.
func TestKeptAgreesWithTheAPI(t *testing.T) {
	now := time.Date(2026, 3, 2, 9, 0, 0, 0, time.UTC)
	for _, k := range []api.Kept{
		{Experiment: 7, User: "ana"},
		{Experiment: 7, User: "ana", Until: new(now.Add(time.Hour))},
		{Experiment: 7, User: "ana", Until: new(now.Add(-time.Hour))},
		{Reservation: 2, User: "ana", Until: new(now.Add(time.Hour))},
	} {
		want := k.Text(now)
		if got := Kept(&term.IO{}, &k, now); got != want {
			t.Errorf("a pipe gets %q, want %q", got, want)
		}
		want = strings.Replace(want, "experiment", "run", 1)
		if got := Kept(&term.IO{Stdout: &term.Buffer{}}, &k, now); got != want {
			t.Errorf("a terminal gets %q, want %q", got, want)
		}
	}
}
