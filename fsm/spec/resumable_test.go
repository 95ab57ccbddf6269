package spec

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
)

func TestResumable(t *testing.T) {
	const yes, script = "cvlab: {command: train, resumable: true}\n", "#!/bin/sh\n#SBATCH --no-requeue\ntrain\n"
	for name, c := range map[string]struct {
		request Request
		want    *bool
	}{
		"unset":            {Request{Command: []string{"train"}}, nil},
		"config":           {Request{Config: yes}, new(true)},
		"flag over config": {Request{Config: yes, Resumable: new(false)}, new(false)},
		"script":           {Request{Script: script, Sbatch: true}, new(false)},
		"flag over script": {Request{Script: script, Sbatch: true, Resumable: new(true)}, new(true)},
	} {
		made := mustMake(t, c.request)
		again, err := Again(&made.Spec, 0, Request{})
		if err != nil {
			t.Fatal(err)
		}
		text, err := Copy(&made.Spec)
		if err != nil {
			t.Fatal(err)
		}
		got := []*bool{made.Spec.Resumable, again.Spec.Resumable, mustMake(t, Request{Config: text}).Spec.Resumable}
		if diff := cmp.Diff([]*bool{c.want, c.want, c.want}, got); diff != "" {
			t.Errorf("%s: submitted, rerun and copied (-want +got):\n%s", name, diff)
		}
	}
	for _, config := range []string{"cvlab: {command: train, resumable: maybe}", "cvlab: {command: train, resumable: true, interactive: true}"} {
		if _, err := Make(Request{Config: config}, nil); err == nil {
			t.Errorf("%s is accepted", config)
		}
	}
	if made := mustMake(t, Request{Config: yes, Resume: fsm.ResumeClean}); len(made.Warnings) != 1 {
		t.Errorf("warnings with resume: clean: %v", made.Warnings)
	}
}
