package spec_test

import (
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"
	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

const searchConfig = `run_name: r_{{optimizer.lr}}_{{epochs}}
epochs: 9
optimizer:
  lr: 0.1   # the usual one
  name: [adam, sgd]
cvlab:
  command: train {optimizer.lr} {--layers} {optimizer.name}
  search:
    trials: 12
    metric: val/loss
    stop: halving
    ranges:
      optimizer:
        lr: {min: 1e-5, max: 0.1, log: true}
      layers: {min: 2, max: 8, step: 2}
`

func withTrial(s fsm.Spec, ordinal int, p ...float64) *fsm.Spec {
	s.Search = s.Search.With(ordinal, p)
	return &s
}

func TestATrialIsHandedItsValues(t *testing.T) {
	made, err := parse(searchConfig, spec.Request{})
	if err != nil {
		t.Fatal(err)
	}
	want := &fsm.Search{Method: fsm.SearchTPE, Trials: 12, Metric: "val/loss", Goal: fsm.Min, Stop: fsm.StopHalving, Factor: 3, Ranges: []fsm.Range{
		{Key: "optimizer.lr", Min: 1e-5, Max: 0.1, Log: true}, {Key: "layers", Min: 2, Max: 8, Step: 2, Integer: true},
		{Key: "optimizer.name", Choices: []json.RawMessage{json.RawMessage(`"adam"`), json.RawMessage(`"sgd"`)}},
	}}
	if diff := cmp.Diff(want, made.Spec.Search); diff != "" || made.Count != 12 || made.Spec.MaxParallel != 3 || made.Spec.Name != "r_{{optimizer.lr}}_9" || len(made.Warnings) > 0 {
		t.Fatalf("%+v\n%s", made, diff)
	}
	s := withTrial(made.Spec, 5, 2e-5, 4, 1)
	handed := "run_name: r_{{optimizer.lr}}_{{epochs}}\nepochs: 9\noptimizer:\n  lr: 2.0e-05   # the usual one\n  name: sgd\n"
	if got, err := spec.Render(s, 5, spec.Handed{}); err != nil || got != handed+"layers: 4\n" {
		t.Errorf("handed on: %v\n%s", err, got)
	}
	if got, err := spec.Argv(s, 5, ""); err != nil || got[2] != "train 2.0e-05 --layers 4 sgd" {
		t.Errorf("command: %q, %v", got, err)
	}
	if got, err := spec.Render(s, 6, spec.Handed{}); err != nil || !strings.Contains(got, "lr: "+spec.NotChosen) {
		t.Errorf("a trial without values shows: %v\n%s", err, got)
	}

	again, err := spec.Again(s, 5, spec.Request{})
	if err != nil || again.Count != 1 || again.Spec.Search != nil || again.Spec.Config != handed+"cvlab:\n  command: train {optimizer.lr} {--layers} {optimizer.name}\nlayers: 4\n" {
		t.Errorf("run again: %+v, %v", again, err)
	}
	again, err = spec.Again(s, 5, spec.Request{Search: []string{"trials=5", "ranges.layers={min: 1, max: 9}"}})
	if err != nil || again.Count != 5 || len(again.Spec.Search.Ranges) != 1 || again.Spec.Search.Points != nil {
		t.Errorf("a new search from a trial: %+v, %v", again, err)
	}
	if _, err := spec.Again(s, 6, spec.Request{}); err == nil || !strings.Contains(err.Error(), "no values yet") {
		t.Errorf("a trial without values is run again: %v", err)
	}
	for ordinal, whole := range map[int]bool{5: false, 6: true} {
		if d, err := spec.DraftOf(s, ordinal, nil); err != nil || strings.Contains(d.Config, "search:") != whole {
			t.Errorf("the clone of trial %d: %v\n%s", ordinal, err, d.Config)
		}
	}
}

func TestASearchOfABareCommand(t *testing.T) {
	made, err := command([]string{"train", "{--lr}", "{size}"}, spec.Request{
		Set: []string{"size=[s, 'x l']"}, Search: []string{"method=random", "seed=0", "ranges.lr={min: 0.0, max: 1}"},
	})
	if err != nil || len(made.Warnings) > 0 || made.Count != 20 || made.Spec.MaxParallel != 0 || *made.Spec.Search.Seed != 0 {
		t.Fatalf("%+v, %v", made, err)
	}
	s := withTrial(made.Spec, 0, 1, 1)
	if got, err := spec.Argv(s, 0, ""); err != nil || !slices.Equal(got, []string{"train", "--lr", "1.0", "x l"}) {
		t.Errorf("%q, %v", got, err)
	}
	again, err := spec.Again(s, 0, spec.Request{})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := spec.Argv(&again.Spec, 0, ""); err != nil || again.Spec.Search != nil || !slices.Equal(got, []string{"train", "--lr", "1.0", "x l"}) {
		t.Errorf("run again: %q, %v", got, err)
	}
	text, err := spec.Copy(s)
	if err != nil {
		t.Fatal(err)
	}
	if copied, err := parse(text, spec.Request{}); err != nil || !cmp.Equal(copied.Spec.Search, made.Spec.Search) {
		t.Errorf("a copy asks for another search: %v\n%s", err, text)
	}
}

func TestWhatIsSaidOfASearch(t *testing.T) {
	for search, want := range map[string]string{
		"20":                                                `line 5, column 11: cvlab.search: "20" is not a map`,
		"{trails: 3}":                                       "line 5, column 12: cvlab.search.trails: unknown key (did you mean trials?)",
		"{parameters: {}}":                                  "did you mean ranges?",
		"{max_parallel: 2}":                                 "directly under cvlab:",
		"{trials: 0}":                                       `"0" is not between 1 and 10000`,
		"{method: bayes}":                                   "tpe learns",
		"{trials: 3}":                                       "no ranges, and the config has no lists",
		"{metric: energy}":                                  "cannot infer whether lower or higher energy is better",
		"{factor: 2}":                                       "only with stop: halving",
		"{first_check: 2}":                                  "only with early stopping",
		"{ranges: [lr]}":                                    "a list is not a map",
		"\n    ranges:\n      lr: 0.1":                      `line 7, column 7: cvlab.search.ranges.lr: "0.1" is not a range`,
		"{ranges: {lr: []}}":                                "is not a range",
		"{ranges: {lr: {values: [1, 2]}}}":                  "use a list of choices",
		"{ranges: {lr: {min: 1}}}":                          "requires min and max",
		"{ranges: {lr: {low: 1, high: 2}}}":                 "ranges.lr.low: unknown key",
		"{ranges: {lr: {min: 2, max: 1}}}":                  "min must be less than max",
		"{ranges: {lr: {min: 0, max: .inf}}}":               "is not a number",
		"{ranges: {lr: {min: 0, max: nan}}}":                "is not a number",
		"{ranges: {lr: {min: 0, max: 1, log: true}}}":       "min must be greater than 0",
		"{ranges: {lr: {min: 0, max: 1, step: 2}}}":         "step must be",
		"{ranges: {lr: {min: 0.5, max: 9, integer: true}}}": "must be integers",
		"{ranges: {lr.x: [1, 2]}}":                          "lr",
		"{ranges: {device: [0, 1]}}":                        "cannot be searched",
		"{ranges: {a: {b: [1, 2]}, a.b: [3, 4]}}":           "a.b is already searched on line 5",
		"{ranges: {lr: {min: 0, max: 1}}}":                  "warning: line 5, column 21: cvlab.search.ranges.lr: this range contains only the integers 0 and 1",
		"{trials: 5, ranges: {lr: [1, 2]}}":                 "warning: line 5, column 12: cvlab.search.trials: the ranges have only 2 combinations",
		"{ranges: {momentun: [1, 2]}}":                      "the search adds it (did you mean momentum?)",
		"{ranges: {momentum: [1, 2]}}":                      "momentum is swept, but the command does not use it",
	} {
		made, err := parse("lr: 0.1\nmomentum: 0.9\ncvlab:\n  command: train {lr}\n  search: "+search+"\n", spec.Request{})
		got := ""
		if err != nil {
			got = err.Error()
		} else {
			for _, w := range made.Warnings {
				got += "warning: " + w.String() + "\n"
			}
		}
		if !strings.Contains(got, want) {
			t.Errorf("search: %s\n got %s\nwant %s", search, got, want)
		}
	}
}

func TestSecretChoicesAreHidden(t *testing.T) {
	made, err := parse("cvlab: {command: 'train {api_key}', search: {ranges: {api_key: [canary-0a1b2c3d4e, canary-5f6a7b8c9d]}}}\n", spec.Request{})
	if err != nil {
		t.Fatal(err)
	}
	hidden := spec.Hidden(withTrial(made.Spec, 0, 1), 7)
	text, err := spec.Render(hidden, 0, spec.Handed{})
	all, _ := json.Marshal([]any{hidden, hidden.Params(0), spec.Asked(hidden), text})
	if err != nil || strings.Contains(string(all), "canary") {
		t.Errorf("%s, %v", all, err)
	}
}

// For any numbers, a trial's config has exactly the value in the state, as a number of the right
// type.
func TestNumbersReachTheConfig(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		low := rapid.Float64Range(-1e14, 1e14).Draw(t, "min")
		x := low + rapid.Float64Range(0, 1).Draw(t, "value")
		text := rapid.SampledFrom([]string{"", "x: 1\n", "x: {a: 1}\n", "x:\n", "y: &y 3\nx: *y\n"}).Draw(t, "before") +
			"cvlab: {search: {ranges: {x: {min: " + strconv.FormatFloat(low, 'e', -1, 64) + ", max: 2.0e14}}}}\n"
		made, err := parse(text, spec.Request{})
		if err != nil {
			t.Fatal(err)
		}
		out, err := spec.Render(withTrial(made.Spec, 0, x), 0, spec.Handed{})
		var got map[string]any
		if err := errors.Join(err, yaml.Unmarshal([]byte(out), &got)); err != nil || got["x"] != x || got["cvlab"] != nil {
			t.Fatalf("%v became %q: %v", x, out, err)
		}
	})
}

// FuzzSearch checks that a search is either rejected with a problem, or accepted by the state with
// trials that can be rendered and rerun individually.
func FuzzSearch(f *testing.F) {
	f.Add(searchConfig)
	f.Add("a: [1, 2]\nb: [[1, 2]]\ncvlab: {search: {}}")
	f.Add("a: &a [x, {y: [1]}]\ncvlab:\n  sweep: false\n  search:\n    ranges:\n      b.c: *a\n      d:\n      - |\n        text\n      - k: v\n")
	f.Add("s: &s {search: {stop: median, ranges: {한: {min: -1, max: '1e3', step: 0.1}}}}\r\ncvlab: {<<: *s, sweep: false}\r\n")
	f.Add("a: {b: [1]}\ncvlab: {command: x, search: {ranges: {a: [1, 2]}}}")
	f.Fuzz(func(t *testing.T, text string) {
		made, err := parse(text, spec.Request{})
		if _, is := errors.AsType[*spec.Error](err); err != nil && !is {
			t.Fatalf("refused with %#v", err)
		}
		if err != nil || made.Spec.Search == nil || len(made.Spec.After)+len(made.Spec.AfterAny)+len(made.Spec.AfterFailure) > 0 {
			return
		}
		state := fsm.New()
		for i, c := range []fsm.Command{&fsm.Found{Cluster: "c", Name: "lab", Node: fsm.Node{ID: "a", Name: "a", Mesh: "a:1"}, Version: fsm.Newest}, &fsm.Submit{Spec: made.Spec}} {
			data, err := fsm.Encode(fsm.Entry{By: "ana", Command: c})
			if err != nil {
				t.Fatal(err)
			}
			if r, err := state.Apply(uint64(i+1), data); err != nil || r.Refused() {
				t.Fatalf("the state refuses it: %v, %v", r.Message, err)
			}
		}
		var p fsm.Point
		for _, r := range made.Spec.Search.Ranges {
			p = append(p, r.Min)
		}
		if _, err := spec.Render(&made.Spec, 0, spec.Handed{}); err != nil {
			t.Fatalf("without values: %v", err)
		}
		again, err := spec.Again(withTrial(made.Spec, 0, p...), 0, spec.Request{})
		if err != nil || again.Count != 1 || again.Spec.Search != nil {
			t.Fatalf("run again: %+v, %v", again, err)
		}
	})
}

func TestProblemOfACommandHasNoLine(t *testing.T) {
	_, err := spec.Make(spec.Request{Command: []string{"train"}, Search: []string{"trials=3"}}, nil)
	bad, ok := errors.AsType[*spec.Error](err)
	if !ok || len(bad.Problems) != 1 || bad.Problems[0].Line != 0 || bad.Problems[0].Key != "cvlab.search" {
		t.Errorf("got %v, want one problem with a key and no line", err)
	}
}
