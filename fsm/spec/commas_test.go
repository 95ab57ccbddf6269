package spec_test

import (
	"testing"

	"github.com/deveronica/cvlab/fsm/spec"
)

func TestCommasInASettingSuggestWhatToType(t *testing.T) {
	command := []string{"train", "{config.yaml}"}
	original, err := spec.Make(spec.Request{Command: command}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for set, want := range map[string]string{
		"seed=1,2,3":           "use --set 'seed=[1,2,3]'",
		"seed=0,1":             "use --set 'seed=[0,1]' for several values, or 0.1 for one number",
		"seed=100,200,300":     "use --set 'seed=[100,200,300]' for several values, or 100200300 for one number",
		"batch_size=32,64,128": "use --set 'batch_size=[32,64,128]'",
		"optim.lr=1e-3, 0.01":  "use --set 'optim.lr=[1e-3, 0.01]'",
		"lr=0,001":             "use 0.001",
		"samples=1,000,000":    "use 1000000",
		"seed=[1,2,3]":         "",
		`seed="1,2,3"`:         "",
		"milestones=30,60":     "",
	} {
		made, err := spec.Make(spec.Request{Command: command, Set: []string{set}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		again, err := spec.Again(&original.Spec, 0, spec.Request{Set: []string{set}})
		if err != nil {
			t.Fatal(err)
		}
		for _, result := range []*spec.Result{made, again} {
			got := ""
			for _, w := range result.Warnings {
				got += w.Hint.String()
			}
			if got != want {
				t.Errorf("--set %s: got %q, want %q", set, got, want)
			}
		}
	}
}
