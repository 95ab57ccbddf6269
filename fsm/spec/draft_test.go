package spec

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

func storedSpec(t *testing.T, r Request) *fsm.Spec {
	t.Helper()
	made, err := Make(r, nil)
	if err != nil {
		t.Fatalf("%v\n%s", err, r.Config)
	}
	return &made.Spec
}

func TestDraftAsksForTheSameAgain(t *testing.T) {
	two := 2
	none := 0
	options := map[string]Request{
		"none": {},
		"many": {
			Name: "한글 #1", Project: "my cats", Priority: "high", GPUs: &two, GPUMemory: "20GiB", Where: map[string]string{"zone": "b"}, Retries: &two, MaxParallel: 3,
			TimeLimit: Duration(90 * time.Minute), Preemptible: true, Env: map[string]string{"MODE": "x"}, Files: map[string]string{"init.pt": "1/a.pt"}, Lease: "10m",
		},
		"one GPU of a machine": {Device: "gpu-1:1"},
		"a machine":            {Device: "gpu-1"},
		"an index":             {Device: "cuda:1"},
		"CPU":                  {Device: "cpu"},
		"no GPUs":              {GPUs: &none},
		"a gang":               {GPUs: &two, Nodes: 2},
	}
	for kind, program := range map[string]Request{
		"a command":             {Command: []string{"python", "train.py", "--lr", "1e-3", "--note", `it's "so", #1: yes`, "-", "no", "", "a<b"}},
		"a command with lists":  {Command: []string{"python", "train.py", "{--lr}"}, Set: []string{"lr=[0.1, 0.01]"}},
		"a line of a shell":     {Config: "lr: [0.1, 0.01]\ncvlab:\n  command: python train.py --lr {lr} | tee out\n  priority: low\n"},
		"a config of the kit":   {Config: "# mine\r\nagent: supervised\r\nproject: p\r\nrun_name: r\r\nlr: [0.1, 0.01]"},
		"a config with GPUs":    {Config: "agent: supervised\ndevice: [0, 1, 2]\n"},
		"a config with a place": {Config: "agent: supervised\ndevice: gpu-1:0\ncvlab: {gpus: 1}\n"},
		"a config in JSON":      {Config: `{"agent": "supervised", "lr": [1, 2], "device": "cpu"}`},
	} {
		for name, r := range options {
			t.Run(kind+", "+name, func(t *testing.T) {
				r.Config = program.Config
				r.Command = program.Command
				r.Set = program.Set
				if r.Nodes > 1 && strings.Contains(r.Config, "gpu-1") {
					return // a gang cannot be on one machine
				}
				old := storedSpec(t, r)
				for _, ordinal := range []int{WholeBatch, old.Count() - 1} {
					d, err := DraftOf(old, ordinal, nil)
					if err != nil {
						t.Fatal(err)
					}
					got := storedSpec(t, Request{Config: d.Config, Name: d.Name, Env: KeptEnv(old, d.Config, Private(old))})
					want := *old
					want.Config = got.Config
					if ordinal != WholeBatch {
						want.Axes = nil
					}
					if !reflect.DeepEqual(*got, want) {
						t.Errorf("%s\n got %+v\nwant %+v", d.Config, *got, want)
					}
					before, _ := Argv(old, old.Count()-1, "")
					if again, _ := Argv(got, got.Count()-1, ""); !slices.Equal(again, before) {
						t.Errorf("it ran %q, and would run %q", before, again)
					}
				}
			})
		}
	}
}

func TestDraftReadsAsPeopleWrite(t *testing.T) {
	old := storedSpec(t, Request{
		Command: []string{"python3", "train.py", "--lr", "{lr}"}, Set: []string{"lr=[0.1, 0.01]"}, Name: "lr={{lr}}", Project: "cats", Priority: "high", After: []uint64{1},
	})
	d, err := DraftOf(old, 1, []string{"lr=[0.003, 0.03]", "seed=2", "cvlab.retries=1"})
	want := Draft{Unknown: []string{"seed"}, Config: `lr: [0.003, 0.03]
project: cats
run_name: "lr={{lr}}"
seed: 2
cvlab:
  command: [python3, train.py, --lr, "{lr}"]
  priority: high
  retries: 1
`}
	if err != nil || !reflect.DeepEqual(d, want) {
		t.Errorf("%v: %+v", err, d)
	}
}

func TestVariableThatIsWrittenAnewIsNotKept(t *testing.T) {
	old := storedSpec(t, Request{Config: "cvlab: {command: x, env: {A: text}}", Env: map[string]string{"A": "beside", "B": "b", "C": "c", "D": "d"}})
	got := KeptEnv(old, "cvlab: {command: x, env: {A: text, B: new}}", []string{"A", "B", "C"})
	if want := map[string]string{"A": "beside", "C": "c"}; !reflect.DeepEqual(got, want) {
		t.Errorf("kept %v", got)
	}
}
