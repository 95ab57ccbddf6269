package spec_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
)

// aKit returns the inventory of a small kit.
func aKit() *kitinfo.Inventory {
	return &kitinfo.Inventory{
		Agents: map[string]kitinfo.Agent{
			"supervised": {
				Needs: []string{"dataloader.train", "dataloader.val", "dataset.train", "dataset.val", "loss", "metric", "model", "optimizer", "sampler", "transform.train", "transform.val"},
				May:   []string{"logger"},
			},
			"tables": {Needs: []string{"model"}, Writes: true},
		},
		Components: map[string][]string{
			"dataloader": {"basic"}, "dataset": {"cifar10", "mstar"}, "loss": {"cross_entropy"}, "metric": {"accuracy", "f1"}, "model": {"resnet18", "resnext"},
			"optimizer": {"adam", "sgd"}, "sampler": {"subset_random"}, "transform": {"compose", "normalize", "random_flip", "to_tensor"}, "logger": {"csv"},
		},
		Files: []string{"checkpoints/flow/latest.pt", "config/x.yaml"},
	}
}

func warnings(t *testing.T, text string) string {
	t.Helper()
	r, err := spec.Make(spec.Request{Config: text}, aKit())
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, w := range r.Warnings {
		lines = append(lines, w.String())
	}
	return strings.Join(lines, "\n")
}

func TestTheKitIsKnown(t *testing.T) {
	const whole = `agent: supervised
logger: csv
dataset: {train: mstar, val: mstar(split=TEST)}
dataloader: {train: basic, val: basic}
transform: {train: "random_flip | to_tensor", val: to_tensor}
loss: cross_entropy
metric: accuracy
sampler: subset_random
model: resnet18
optimizer: [adam, "sgd(lr=0.1)"]
log_dir: ./checkpoints
`
	for _, c := range []struct{ name, text, want string }{
		{"whole", whole, ""},
		{"an agent that writes its own tables", "agent: tables\nmodel: resnet18\n", ""},
		{"nobody can know", "agent: '{{which}}'\nlogger: csv\n", ""},
		{"a part without a default", strings.Replace(whole, ", val: mstar(split=TEST)", "", 1), "line 1, column 1: agent: agent supervised also requires: dataset.val (add them to the config)"},
		{"a name that is wrong", strings.Replace(whole, "resnet18", "alexnt(num_classes=10)", 1), "line 9, column 8: model: cvlab-kit has no model named alexnt (did you mean alexnet?)"},
		{"one of a pipeline", strings.Replace(whole, "random_flip", "flip", 1), `line 5, column 20: transform: cvlab-kit has no transform named flip (did you mean random_flip?)`},
		{"one of a sweep", strings.Replace(whole, "[adam,", "[adma,", 1), "line 10, column 13: optimizer: cvlab-kit has no optimizer named adma (nearest names: adam, "},
		{"an agent that is wrong", strings.Replace(whole, "supervised", "superviesd", 1), "line 1, column 8: agent: cvlab-kit has no agent named superviesd (did you mean supervised?)"},
		{"a file of the checkout", whole + "flow: {from: ./checkpoints/flow/latest.pt, to: checkpoints/flow/new.pt}\n",
			"line 12, column 14: flow.from: ./checkpoints/flow/latest.pt is in the cvlab-kit checkout, which is not visible to runs"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := warnings(t, c.text); got != c.want && (c.want == "" || !strings.HasPrefix(got, c.want) || strings.Contains(got, "\n")) {
				t.Errorf("warns\n%s\nwant\n%s", got, c.want)
			}
		})
	}
}

// A proposal keeps every existing line and causes no warnings. Review the diff after -update.
func TestFill(t *testing.T) {
	files, err := filepath.Glob("testdata/fill/*.yaml")
	if err != nil || len(files) < 3 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".yaml"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			p := spec.Fill(string(text), nil, aKit())
			if p == nil {
				t.Fatal("nothing is proposed")
			}
			golden := strings.TrimSuffix(file, ".yaml") + ".golden"
			if *update {
				if err := os.WriteFile(golden, []byte(p.Config), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(golden)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(string(want), p.Config); diff != "" {
				t.Error(diff)
			}
			if left := warnings(t, p.Config); strings.Contains(left, "cvlab-kit has no") || strings.Contains(left, "asks for") {
				t.Errorf("still missing:\n%s", left)
			}
			if again := spec.Fill(p.Config, nil, aKit()); again != nil {
				t.Errorf("more is proposed: %v", again.Changes)
			}
			for line := range strings.Lines(string(text)) {
				if !slices.Contains(slices.Collect(strings.Lines(p.Config)), strings.TrimSuffix(line, "\n")+"\n") {
					t.Errorf("this line is gone: %q", line)
				}
			}
		})
	}
	for name, text := range map[string]string{"a command": "cvlab: {command: make}\n", "no map": "- a\n", "broken": "a: [\n"} {
		if p := spec.Fill(text, nil, aKit()); p != nil {
			t.Errorf("%s: %v is proposed", name, p.Changes)
		}
	}
}
