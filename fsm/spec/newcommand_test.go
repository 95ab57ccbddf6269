package spec

import (
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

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

func TestSpellings(t *testing.T) {
	o := ReadOrigin([]string{fsm.CodeOriginDir + "/start"}, func(name string) (string, string) { return name, "/tools" })
	for name, want := range map[string][]string{
		"out/a.pt":    {"out/a.pt", "code/tools/out/a.pt", "code/out/a.pt"},
		"../out/a.pt": {"code/out/a.pt"},
		"../../../a":  {},
	} {
		if got := o.Spellings(name); !slices.Equal(got, want) {
			t.Errorf("Spellings(%q) = %q, want %q", name, got, want)
		}
	}
}
