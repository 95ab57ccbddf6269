package spec

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

func argvOf(line string) []string {
	words, _ := cmdline.SplitWords(line)
	return words
}

// Each case runs as a submission, a rerun and a draft, with the command as words and as a script.
func TestSetReplacesOptions(t *testing.T) {
	for _, c := range []struct{ command, set, want string }{
		{"python t.py --lr 0.01", "lr=0.1", "python t.py --lr 0.1"},
		{"python t.py --lr=0.01 data", "lr=1e-3", "python t.py --lr=1e-3 data"},
		{"python t.py --lr 0.01 data", "lr=[3, 4]", "python t.py --lr 4 data"},
		{"python t.py --batch-size 8", "batch_size=64", "python t.py --batch-size 64"},
		{"python t.py --batch_size 8", "batch-size=64", "python t.py --batch_size 64"},
		{"python t.py --lr 1 --lr-decay 2 --lr 3", "lr=5", "python t.py --lr 5 --lr-decay 2 --lr 5"},
		{"python t.py --shift -1 -v", "shift=-2", "python t.py --shift -2 -v"},
		{"python t.py lr=0.01 +a.b=1", "a.b=2", "python t.py lr=0.01 +a.b=2"},
		{"python t.py ++a.b=1", "+a.b=2", "python t.py ++a.b=2"},
		{"python t.py --amp data", "amp=false", "python t.py data"},
		{"python t.py --no-amp", "amp=true", "python t.py"},
		{"python t.py --amp True", "amp=False", "python t.py --amp False"},
		{"python t.py --layers 5 5 data", "layers=[[1, 2, 3]]", "python t.py --layers 1 2 3 data"},
		{"python t.py --layers 5 5", "layers=7", "python t.py --layers 7"},
		{"python t.py --out runs/{lr} --lr 1", "lr=2", "python t.py --out runs/2 --lr 2"},
		{"torchrun --seed 1 t.py --seed 2", "seed=3", "torchrun --seed 1 t.py --seed 3"},
		{"python -m pkg.train -m 0.9", "m=0.5", "python -m pkg.train -m 0.5"},
		{"mim train --lr 1 --config c.py", "lr=2", "mim train --lr 2 --config c.py"},
		{"python t.py --project runs", "project=cats", "python t.py --project runs"},
	} {
		for form, request := range map[string]Request{"words": {Command: argvOf(c.command)}, "script": {Config: "cvlab:\n  command: " + yamldoc.DoubleQuoted(c.command)}} {
			old := &mustMake(t, request).Spec
			request.Set = []string{c.set}
			again, err := Again(old, 0, Request{Set: request.Set})
			if err != nil {
				t.Fatal(c.command, err)
			}
			draft, err := DraftOf(old, 0, request.Set)
			if err != nil {
				t.Fatal(c.command, err)
			}
			for way, made := range map[string]*Result{"run": mustMake(t, request), "rerun": again, "draft": mustMake(t, Request{Config: draft.Config})} {
				got := strings.Join(strings.Fields(CommandText(&made.Spec, made.Count-1)), " ")
				if warnings := slices.Concat(made.Warnings, WarnUnused(&made.Spec)); got != c.want || len(warnings)+len(draft.Unknown) > 0 {
					t.Errorf("%s of %s (%s) with %s: %s %v %v", way, c.command, form, c.set, got, warnings, draft.Unknown)
				}
			}
		}
	}
}

// A key is either passed on safely or reported.
func TestSetInScripts(t *testing.T) {
	for _, c := range []struct{ script, set, want string }{
		{`cd x && python t.py --lr "0.01" >log 2>&1`, "lr=2", `cd x && python t.py --lr 2 >log 2>&1`},
		{`python t.py --lr 1; python e.py --lr 1`, "lr=2", `python t.py --lr 2; python e.py --lr 2`},
		{`python t.py --lr 1; python e.py --lr 0`, "lr=2", ""},
		{`python t.py --lr $(cat lr)`, "lr=2", ""},
		{`python t.py --lr 1>log`, "lr=2", `python t.py --lr 2 1>log`},
		{`(python t.py --lr 1)`, "lr=2", `(python t.py --lr 2)`},
		{"python t.py \\\n  --lr 1 \\\n  --x # don't --lr 3", "lr=2", "python t.py \\\n  --lr 2 \\\n  --x # don't --lr 3"},
		{"python t.py --lr 1 <<E\nx --lr 3\nE", "lr=2", "python t.py --lr 2 <<E\nx --lr 3\nE"},
		{`python t.py --lr 1 --tag $(tag --lr 3; date)`, "lr=2", `python t.py --lr 2 --tag $(tag --lr 3; date)`},
		{`for s in 1 2; do python t.py --lr 1; done`, "lr=2", `for s in 1 2; do python t.py --lr 2; done`},
		{`for f (*.py) python t.py --lr 1`, "lr=2", ""}, // zsh
		{`lr=1 python t.py`, "lr=2", ""},
		{`python t.py --name a`, "name=b; reboot", ""},
		{"cat <<E\nx --lr 1\nE", "lr=2", ""},
		{`python t.py --config configs/config.yaml`, "lr=2", ""},
	} {
		s := &mustMake(t, Request{Command: []string{"sh", "-c", c.script}, Set: []string{c.set}}).Spec
		argv, err := Argv(s, 0, "")
		switch warnings := WarnUnused(s); {
		case err != nil:
			t.Error(err)
		case c.want == "" && (argv[2] != c.script || len(s.Unused) != 1 || len(warnings) != 1),
			c.want != "" && (argv[2] != c.want || len(s.Unused)+len(warnings) > 0):
			t.Errorf("%s with %s: %q, unused %q, %v", c.script, c.set, argv[2], s.Unused, warnings)
		}
	}
	for _, r := range []Request{
		{Command: argvOf("train --config {config.yaml}")},
		{Command: argvOf("train"), Env: map[string]string{"CONFIG": "{config.yaml}"}},
		{Command: argvOf("train"), Env: map[string]string{"LR": "{lr}"}},
		{Script: "train $CVLAB_CONFIG\n"},
		{Config: "agent: supervised\n"},
	} {
		r.Set = []string{"lr=1"}
		if s := &mustMake(t, r).Spec; len(s.Unused)+len(WarnUnused(s)) > 0 {
			t.Errorf("%+v: %v", r, WarnUnused(s))
		}
	}
}

// receivedBy returns parameters that are given as "KEY VALUE OPTIONS".
func receivedBy(program string, lines ...string) Received {
	got := Received{Program: program}
	for _, line := range lines {
		fields := strings.SplitN(line+" ", " ", 3)
		got.Parameters = append(got.Parameters, Parameter{Key: fields[0], Value: json.RawMessage(fields[1]), Options: strings.TrimSpace(fields[2])})
	}
	return got
}

func TestRerunAddsObservedOptions(t *testing.T) {
	got := receivedBy("t", "lr 0.1 --learning-rate -l", "amp false {--amp}", "aug true {--no-aug}", "net.size [1] net.size=")
	for _, c := range []struct{ command, set, want string }{
		{"python t.py", "lr=2", "python t.py --learning-rate 2"},
		{"python t.py -l 1", "lr=2", "python t.py -l 2"},
		{"torchrun --standalone t.py --cfg a KEY 1", "amp=true", "torchrun --standalone t.py --amp --cfg a KEY 1"},
		{"python t.py", "aug=false", "python t.py --no-aug"},
		{"python t.py a=1 --config-name b", "net.size=[[2, 3]]", "python t.py 'net.size=[2,3]' a=1 --config-name b"},
		{"sh -c 'python t.py >log; python e.py'", "lr=2", "sh -c 'python t.py --learning-rate 2 >log; python e.py'"},
		{"bash wrapper.sh", "lr=2", "bash wrapper.sh"},
	} {
		made := mustMake(t, Request{Command: argvOf(c.command)})
		for _, sets := range [][]string{{c.set}, nil} { // a rerun of the rerun is the same
			var err error
			made, err = Again(WithOptions(&made.Spec, sets, got), 0, Request{Set: sets})
			if err != nil {
				t.Fatal(err)
			}
			if text := CommandText(&made.Spec, 0); text != c.want || (len(made.Spec.Unused) > 0) != (text == c.command) {
				t.Errorf("%s with %s: %s, unused %q", c.command, sets, text, made.Spec.Unused)
			}
		}
	}
}

func TestMismatches(t *testing.T) {
	got := receivedBy("t", "lr 0.001 --lr", "amp true --amp", "fast true {--fast}", `names ["a","b"] --names`, `data "/d/cats" --data`, "seed 0 --seed")
	for config, want := range map[string]string{
		"cvlab: {command: python t.py --lr 1e-3 --amp yes --fast x --names a b --data cats/}": "[]",
		"cvlab: {command: python t.py --names a --names b}":                                   "[]",
		"cvlab: {command: python t.py --amp False}":                                           "[{amp False true false}]",
		"cvlab: {command: python prep.py --seed 1 && python t.py}":                            "[]",
		"cvlab: {command: sh wrapper.sh --seed 1}":                                            "[{seed 1 0 false}]",
		"lr: 0.5\ncvlab: {command: python t.py}":                                              "[{lr 0.5 0.001 false}]",
		"lr: 0.5\ncvlab: {command: 'python t.py {config.yaml}'}":                              "[]",
		"lr: 0.5\ncvlab: {command: 'python t.py --head-lr {lr}'}":                             "[]",
		"wd: 0.5\ncvlab: {command: other --wd 1}":                                             "[{wd 0.5 1 false}]",
		"data: c\ncvlab: {command: 'python t.py --data /d/{data}ats'}":                        "[]",
	} {
		if list := PassedBy(&mustMake(t, Request{Config: config}).Spec).Mismatches(0, got); fmt.Sprint(list) != want {
			t.Errorf("%s: %v", config, list)
		}
	}
}

func TestReceivedIsBoundedAndHidesSecrets(t *testing.T) {
	got := receivedBy("t", `api_key "abc"`, `url "https://ana:hunter2hunter2@example.com"`, `mode "private-word"`, `stored "a********"`, `eos_token "</s>"`, `x 1 --x;reboot`)
	for i := range 1000 {
		got.Parameters = append(got.Parameters, Parameter{Key: fmt.Sprint("key", i), Value: json.RawMessage("[1,\t2]")})
	}
	text := got.Encode(credential.NewMask([]string{"private-word"}))
	got = DecodeReceived(text)
	if len(text) > fsm.MaxReceived || strings.Count(text, hiddenValue) != 4 || got.Find("x") != nil ||
		unquoted(got.Find("eos-token").Value) != "</s>" || string(got.Find("key9").Value) != "[1,2]" {
		t.Errorf("%d bytes: %.300s", len(text), text)
	}
}

func TestTotals(t *testing.T) {
	for _, c := range []struct {
		command       string
		got           Received
		epochs, steps int
	}{
		{"python t.py --warmup-epochs 2 --epochs 10", Received{}, 10, 0},
		{"python t.py --max_iters=1500 --eval_iters=20", Received{}, 0, 1500},
		{"python t.py scheduler.max_epochs=3 trainer.max_epochs=5", Received{}, 5, 0},
		{"python t.py", receivedBy("t", "num_train_epochs 3.0", "max_steps -1"), 3, 0},
		{"sh wrapper.sh --epochs 10", receivedBy("t", "epochs 4 --epochs"), 4, 0},
	} {
		if epochs, steps := Totals(&fsm.Spec{Command: argvOf(c.command)}, 0, c.got); epochs != c.epochs || steps != c.steps {
			t.Errorf("%s: %d epochs, %d steps", c.command, epochs, steps)
		}
	}
}

func TestSetCommandWithBrackets(t *testing.T) {
	const line = "python t.py split=[500,150,150] {--lr}"
	made, err := Again(&mustMake(t, Request{Command: []string{"true"}}).Spec, 0, Request{Set: []string{"cvlab.command=" + line}})
	if err != nil || made.Spec.Shell != line {
		t.Errorf("%+v, %v", made, err)
	}
}
