package browser

import (
	"encoding/json"
	"os"
	"slices"
	"testing"
)

// The web UI's client-side search returns the same results as the API.
func TestPagesSearchAsTheAPI(t *testing.T) {
	data, err := os.ReadFile("../present/testdata/search.json")
	if err != nil {
		t.Fatal(err)
	}
	var s struct {
		Fields []string
		Cases  []struct {
			Text  string
			Finds []int
		}
	}
	if err := json.Unmarshal(data, &s); err != nil || len(s.Cases) == 0 {
		t.Fatalf("%d searches: %v", len(s.Cases), err)
	}
	x := newLab(t).open("/")
	x.module("search", `export { fields, matches, parse } from "./lib/search"`)
	if got := eval[[]string](x, `search.fields`); !slices.Equal(got, s.Fields) {
		t.Errorf("fields %v, want %v", got, s.Fields)
	}
	found := eval[[][]int](x, `((s) => s.cases.map((c) => s.experiments.filter((e) => search.matches(e, search.parse(c.text, s.me))).map((e) => e.id)))(`+string(data)+`)`)
	for i, c := range s.Cases {
		if !slices.Equal(found[i], c.Finds) {
			t.Errorf("%q finds %v, want %v", c.Text, found[i], c.Finds)
		}
	}
}
