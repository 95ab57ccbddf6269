package spec

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestMemoryAsUsersWriteIt(t *testing.T) {
	for text, want := range map[string]uint64{
		"32G": 32 << 30, "32g": 32 << 30, "32GiB": 32 << 30, "32Gi": 32 << 30, "32 GB": 32e9, "500M": 500 << 20, "1.5T": 3 << 39, "0": 0, "none": 0,
	} {
		for _, r := range []Request{{Command: []string{"train"}, Memory: text}, {Config: "cvlab: {command: train, memory: " + text + "}"}} {
			s := &mustMake(t, r).Spec
			if s.Memory != want {
				t.Errorf("%q is %d bytes, want %d", text, s.Memory, want)
			}
			if shown := askedHostMemory(s).(string); mustMake(t, Request{Command: []string{"train"}, Memory: shown}).Spec.Memory != want {
				t.Errorf("%q is shown as %q", text, shown)
			}
		}
	}
	for text, want := range map[string]string{"32": "32G", "lots": "32G or 500M", "-1G": "32G or 500M", "32K": "too little", "999T": "any machine"} {
		if err := (&Request{Memory: text}).Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestScriptsReserveResources(t *testing.T) {
	for _, c := range []struct {
		lines   string
		request Request
		want    fsm.Resources
	}{
		{"-N 2 -n 8", Request{}, fsm.Resources{}},
		{"-c 8 --mem=32G", Request{}, fsm.Resources{CPUs: 8, Memory: 32 << 30}},
		{"--mem 4000", Request{}, fsm.Resources{Memory: 4000 << 20}},
		{"--mem=0", Request{}, fsm.Resources{}},
		{"-N 2 -n 8 -c 3 --mem-per-cpu=2gb", Request{}, fsm.Resources{CPUs: 12, Memory: 24 << 30}},
		{"-n 4 --mem-per-cpu=1G", Request{}, fsm.Resources{Memory: 4 << 30}},
		{"--gres=gpu:4 --cpus-per-gpu=6 --mem-per-gpu=10G", Request{}, fsm.Resources{CPUs: 24, Memory: 40 << 30}},
		{"--gres=gpu:4 --cpus-per-gpu=6 --mem-per-gpu=10G", Request{GPUs: new(1)}, fsm.Resources{CPUs: 6, Memory: 10 << 30}},
		{"--cpus-per-gpu=6", Request{}, fsm.Resources{CPUs: 6}},
		{"-c 8 --mem-per-cpu=1G", Request{CPUs: new(2)}, fsm.Resources{CPUs: 2, Memory: 2 << 30}},
		{"-c 8 --mem=32G", Request{CPUs: new(0), Memory: "0"}, fsm.Resources{}},
		{"-c 8 --mem=32G", Request{Set: []string{"cvlab.memory=8G", "cvlab.cpus=0"}}, fsm.Resources{Memory: 8 << 30}},
	} {
		c.request.Script = "#!/bin/sh\n#SBATCH " + c.lines + "\ntrain\n"
		c.request.Sbatch = true
		s := &mustMake(t, c.request).Spec
		again, err := Again(s, 0, Request{})
		if err != nil {
			t.Fatal(err)
		}
		text, err := Copy(s)
		if err != nil {
			t.Fatal(err)
		}
		for what, got := range map[string]*fsm.Spec{"submitted": s, "rerun": &again.Spec, "copied": &mustMake(t, Request{Config: text}).Spec} {
			if got.Resources() != c.want {
				t.Errorf("%s, %s: %+v, want %+v", c.lines, what, got.Resources(), c.want)
			}
		}
	}
}
