package spec

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
)

func parse(text string, r Request) (*Result, error) {
	r.Config = text
	return Make(r, nil)
}

func command(argv []string, r Request) (*Result, error) {
	r.Command = argv
	return Make(r, nil)
}

const swept = `# my study
project: cats
lr: [0.1, 0.01]   # swept
model: {depth: [18, 50], blocks: "[1, 2]"}
device: cuda
cvlab:
  command: python train.py --lr {lr}
  priority: high
  after: [3]
  max_parallel: 2
`

// An experiment of a sweep is made again by itself, with the values it had, and hands on the very same config.
func TestAgainIsTheSameExperiment(t *testing.T) {
	for name, text := range map[string]string{
		"command":  swept,
		"kit":      strings.Replace(swept, "  command: python train.py --lr {lr}\n", "", 1),
		"lists":    "cvlab: {command: train}\nlayers: [[64, 128], [32]]\nepochs: 3\n",
		"as it is": "cvlab: {command: train, sweep: false}\nlayers: [64, 128]\n",
	} {
		made, err := parse(text, Request{Env: map[string]string{"A": "1"}, TimeLimit: Duration(time.Hour), Code: "abc"})
		if err != nil {
			t.Fatal(name, err)
		}
		for i := range made.Count {
			again, err := Again(&made.Spec, i, Request{})
			if err != nil {
				t.Fatal(name, err)
			}
			if again.Count != 1 || len(again.Spec.Axes) > 0 || len(again.Spec.After) > 0 {
				t.Errorf("%s %d: %d experiments after %v", name, i, again.Count, again.Spec.After)
			}
			want, _ := Render(&made.Spec, i, Handed{})
			got, err := Render(&again.Spec, 0, Handed{})
			if diff := cmp.Diff(want, got); diff != "" || err != nil {
				t.Errorf("%s %d is handed another config (-was +is): %v\n%s", name, i, err, diff)
			}
			argv, _ := Argv(&made.Spec, i, "")
			now, err := Argv(&again.Spec, 0, "")
			if diff := cmp.Diff(argv, now); diff != "" || err != nil {
				t.Errorf("%s %d runs another command: %v\n%s", name, i, err, diff)
			}
			s := again.Spec
			if s.Env["A"] != "1" || time.Duration(s.TimeLimit) != time.Hour || s.Code != "abc" || s.Project != made.Spec.Project || s.Priority != made.Spec.Priority {
				t.Errorf("%s %d lost what the request said: %+v", name, i, s)
			}
		}
	}
}

// A setting changes what it names and what follows from it; the rest stays as the request had it.
func TestAgainWithSettings(t *testing.T) {
	made, err := parse(swept, Request{Priority: "low", Device: "gpu7", Name: "mine"})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		set   string
		count int
		good  func(s *fsm.Spec) bool
	}{
		{"lr=0.5", 1, func(s *fsm.Spec) bool {
			return strings.Contains(s.Config, "lr: 0.5") && s.Priority == fsm.Low && s.Device.Node == "gpu7"
		}},
		{"lr=[1, 2, 3]", 3, func(s *fsm.Spec) bool { return s.Axes[0].Key == "lr" && s.Name == "mine" }},
		{"cvlab.priority=urgent", 1, func(s *fsm.Spec) bool { return s.Priority == fsm.Urgent }},
		{"cvlab.after=[9]", 1, func(s *fsm.Spec) bool { return len(s.After) == 1 && s.After[0] == 9 }},
		{"device=cpu", 1, func(s *fsm.Spec) bool { return s.Device.Kind == fsm.DeviceCPU }},
		{"cvlab.command=python other.py", 1, func(s *fsm.Spec) bool { return strings.Contains(s.Shell+strings.Join(s.Command, " "), "other.py") }},
	} {
		again, err := Again(&made.Spec, 1, Request{Set: []string{c.set}})
		if err != nil {
			t.Fatal(c.set, err)
		}
		if again.Count != c.count || !c.good(&again.Spec) {
			t.Errorf("--set %s: %d experiments, %+v", c.set, again.Count, again.Spec)
		}
	}
	bare, err := command([]string{"python", "x.py", "{seed}"}, Request{Set: []string{"seed=[1, 2]"}})
	if err != nil {
		t.Fatal(err)
	}
	again, err := Again(&bare.Spec, 1, Request{Set: []string{"seed=7"}})
	if err != nil {
		t.Fatal(err)
	}
	if argv, err := Argv(&again.Spec, 0, ""); err != nil || strings.Join(argv, " ") != "python x.py 7" {
		t.Errorf("a bare command: %q, %v", argv, err)
	}
	if _, err := Again(&made.Spec, 0, Request{Set: []string{"nonsense"}}); err == nil {
		t.Error("a setting without a value was taken")
	}
}

func TestWithCommand(t *testing.T) {
	sweep := Request{Command: strings.Fields("python train.py --lr {lr} --seed {seed}"), Set: []string{"lr=[0.1, 0.2]", "seed=7"}}
	for name, c := range map[string]struct {
		request                       Request
		ordinal                       int
		command, argv, config, script string
	}{
		"a literal replaces a value":   {sweep, 1, "python train.py --lr 0.5 --seed {seed}", "python train.py --lr 0.5 --seed 7", "seed: 7\n", ""},
		"placeholders keep the values": {sweep, 1, "python eval.py {lr} {seed}", "python eval.py 0.2 7", "lr: 0.2\nseed: 7\n", ""},
		"no value is left":             {sweep, 0, "python train.py split=[500,150,150]", "python train.py split=[500,150,150]", "", ""},
		"a config's command": {
			Request{Config: "model:\n  depth: 3\nnote: x\ncvlab:\n  command: python a.py {model.depth}\n"}, 0, "python b.py", "python b.py", "note: x\n", "",
		},
		"a script's arguments": {Request{Script: "echo $1\n", Command: []string{"job.sh", "1"}}, 0, "job.sh 2", "job.sh 2", "", "echo $1\n"},
		"instead of a script":  {Request{Script: "echo $1\n", Command: []string{"job.sh", "1"}}, 0, "python b.py", "python b.py", "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			old, err := Make(c.request, nil)
			if err != nil {
				t.Fatal(err)
			}
			changed, err := WithCommand(&old.Spec, c.ordinal, strings.Fields(c.command))
			if err != nil {
				t.Fatal(err)
			}
			made, err := Again(changed, 0, Request{})
			if err != nil {
				t.Fatal(err)
			}
			argv, err := Argv(&made.Spec, 0, "")
			if s := made.Spec; err != nil || strings.Join(argv, " ") != c.argv || s.Config != c.config || s.Script != c.script {
				t.Errorf("runs %q (%v) with the config %q and the script %q", argv, err, s.Config, s.Script)
			}
		})
	}
}

func TestParseSource(t *testing.T) {
	for source, want := range map[string]fsm.EarlierFile{
		"17:best":         {Experiment: 17, BestCheckpoint: true},
		"sweep:#17:last":  {Experiment: 17, BestRun: true, LastCheckpoint: true},
		"17/best":         {Experiment: 17, Path: "best"},
		"17:./out/a:best": {Experiment: 17, Path: "out/a:best"},
		"17:best.pt":      {Experiment: 17, Path: "best.pt"},
		"17.2:last":       {Experiment: 17, Training: 2, LastCheckpoint: true},
		"17.0:best":       {},
		"17.2/a.pt":       {},
		"17:best/a":       {},
		"17:":             {},
		"17/../a":         {},
		"17":              {},
	} {
		if got, err := ParseSource(source); got != want || (err != nil) != (want.Experiment == 0) {
			t.Errorf("ParseSource(%q) = %+v, %v; want %+v", source, got, err, want)
		}
	}
}
