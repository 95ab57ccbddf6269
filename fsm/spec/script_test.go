package spec

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
)

const jobScript = "#!/bin/bash\n#SBATCH -J first -N 2 --gres=gpu:rtx3090:4\n#SBATCH -t 1-0 -a 2-6:2%2 -d afterok:7\n#SBATCH -p gpu\nsrun python train.py\n"

func mustMake(t *testing.T, r Request) *Result {
	t.Helper()
	made, err := Make(r, nil)
	if err != nil {
		t.Fatal(err)
	}
	return made
}

func TestSbatchLinesAreDefaults(t *testing.T) {
	made := mustMake(t, Request{Script: "\ufeff" + strings.ReplaceAll(jobScript, "\n", "\r\n"), Sbatch: true})
	s := &made.Spec
	device := fsm.Device{Kind: fsm.DeviceGPU, Count: 4, Nodes: 2}
	if s.Script != jobScript || s.Name != "first" || !cmp.Equal(s.Device, device) || s.Where["gpu"] != "3090" || time.Duration(s.TimeLimit) != 24*time.Hour ||
		made.Count != 3 || s.MaxParallel != 2 || !slices.Equal(s.After, []uint64{7}) {
		t.Errorf("%+v", s)
	}
	if len(made.Warnings) != 3 || made.Warnings[0].Line != 4 { // -p, the line endings and the GPU type
		t.Errorf("warnings: %v", made.Warnings)
	}

	again, err := Again(s, 1, Request{})
	if err != nil {
		t.Fatal(err)
	}
	if task, err := ArrayTask(&again.Spec, 0); task != "4" || err != nil || again.Count != 1 || !again.Spec.Sbatch || again.Spec.Script != jobScript || !cmp.Equal(again.Spec.Device, device) {
		t.Errorf("the rerun is task %q, %v: %+v", task, err, again.Spec)
	}

	text, err := Copy(s)
	if err != nil {
		t.Fatal(err)
	}
	want := *s
	want.Config = text
	if diff := cmp.Diff(want, mustMake(t, Request{Config: text}).Spec); diff != "" {
		t.Errorf("a copy differs:\n%s", diff)
	}

	s = &mustMake(t, Request{Script: jobScript, Sbatch: true, Name: "mine", Nodes: 1, GPUs: new(0), TimeLimit: Duration(time.Hour), AfterAny: []uint64{1}, Set: []string{ArrayKey + "=9"}}).Spec
	if s.Name != "mine" || !cmp.Equal(s.Device, fsm.Device{Kind: fsm.DeviceCPU}) || s.Where != nil || time.Duration(s.TimeLimit) != time.Hour || s.After != nil || s.Count() != 1 {
		t.Errorf("flags do not win: %+v", s)
	}
}

func TestSbatchLinesNeedTheOption(t *testing.T) {
	made := mustMake(t, Request{Script: jobScript})
	if made.Count != 1 || made.Spec.Name != "" || len(made.Warnings) != 1 || !strings.Contains(made.Warnings[0].String(), "--sbatch") {
		t.Errorf("%+v", made)
	}
	if _, err := Make(Request{Script: "#!/bin/sh\n\n#SBATCH --time=soon\n", Sbatch: true}, nil); err == nil || !strings.HasPrefix(err.Error(), "line 3: #SBATCH --time=soon") {
		t.Errorf("an invalid line: %v", err)
	}
}
