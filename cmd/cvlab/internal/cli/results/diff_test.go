package results

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

func TestDiffShowsPackagesAndTheBestValue(t *testing.T) {
	augs := func(version string) api.Variant {
		return api.Variant{Values: api.Params{{Key: "augs", Value: json.RawMessage(version)}}}
	}
	d := api.Diff{
		A: 1, B: 2, Best: &api.DiffValue{Key: "best acc", A: "0.92", B: "0.9"}, Results: []api.DiffValue{{Key: "acc", A: "0.893", B: "0.9"}},
		Parts: []api.ComparedPart{{Kind: api.PartPackages, Keys: []string{"augs"}, Variants: []api.Variant{augs(`"1.0"`), augs(`"2.0"`)}}},
	}
	want := func(d api.Diff, wantOut, wantErr string) {
		t.Helper()
		var out, notes strings.Builder
		err := printDiff(&term.IO{Stdout: &out, Stderr: &notes}, d, false)
		if got := strings.Join(strings.Fields(out.String()), " "); err != nil || got != wantOut || !strings.Contains(notes.String(), wantErr) {
			t.Errorf("got %q, %q, %v; want %q, %q", got, &notes, err, wantOut, wantErr)
		}
	}
	want(d, "1 2 packages augs 1.0 2.0 result best acc 0.92 0.9 result last acc 0.893 0.9", "")
	want(api.Diff{A: 1, B: 2, Best: d.Best}, "1 2 result best acc 0.92 0.9", "")
	want(api.Diff{A: 1, B: 2, Parts: []api.ComparedPart{{Notes: []string{"no record"}}}}, "No differences between 1 and 2 in what could be compared", "no record")
}
