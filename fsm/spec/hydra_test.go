package spec_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm/spec"
)

// commands returns the command of each experiment, after the program.
func commands(t *testing.T, made *spec.Result) []string {
	t.Helper()
	var all []string
	for i := range made.Count {
		argv, err := spec.Argv(&made.Spec, i, "")
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, strings.Join(argv[1:], " "))
	}
	return all
}

func TestHydraSweep(t *testing.T) {
	for args, want := range map[string]string{
		"t.py -m a=1,2 b=x,y c=3":                        "t.py a=1 b=x c=3; t.py a=1 b=y c=3; t.py a=2 b=x c=3; t.py a=2 b=y c=3",
		"-m pkg.train model.lr=1e-3,0.10 --multirun":     "-m pkg.train model.lr=1e-3; -m pkg.train model.lr=0.10",
		"t.py hydra.mode=MULTIRUN +a=null,no ++b/c@d=~x": "t.py +a=null ++b/c@d=~x; t.py +a=no ++b/c@d=~x",
		"t.py -m a=range(3)":                             "t.py a=0; t.py a=1; t.py a=2",
		"t.py -m a=range(0,0.3,step=0.1)":                "t.py a=0.0; t.py a=0.1; t.py a=0.2",
		"t.py -m a=int(range(4,0,-2))":                   "t.py a=int(4); t.py a=int(2)",
		"t.py -m ++db/x@y=choice(a,한글)":                  "t.py ++db/x@y=a; t.py ++db/x@y=한글",
		"t.py -m a=[1,2],[3] b=[4,5] c='x,y' d=x\\,y":    `t.py a=[1,2] b=[4,5] c='x,y' d=x\,y; t.py a=[3] b=[4,5] c='x,y' d=x\,y`,
		`t.py -m a='x,y',"z",{k:1,l:2},${o:p,q}`:         `t.py a='x,y'; t.py a="z"; t.py a={k:1,l:2}; t.py a=${o:p,q}`,
		"t.py -m model=a,b model.n=choice(1)":            "t.py model=a model.n=1; t.py model=b model.n=1",
		"t.py -m device=sort(cuda,cpu)":                  "t.py device=cpu; t.py device=cuda",
	} {
		t.Run(args, func(t *testing.T) {
			r := spec.Request{Command: strings.Fields("python " + args)}
			plain, err := spec.Make(r, nil)
			if err != nil || plain.Count != 1 || len(plain.Warnings) != 1 || !strings.Contains(plain.Warnings[0].String(), "--hydra-sweep") {
				t.Fatalf("without the option: %+v, %v", plain, err)
			}
			r.HydraSweep = true
			made, err := spec.Make(r, nil)
			if err != nil || len(made.Warnings) > 0 {
				t.Fatalf("%+v, %v", made, err)
			}
			if diff := cmp.Diff(strings.Split(want, "; "), commands(t, made)); diff != "" {
				t.Error(diff)
			}
			again, err := spec.Again(&plain.Spec, 0, spec.Request{HydraSweep: true})
			if err != nil || !cmp.Equal(commands(t, again), commands(t, made)) {
				t.Errorf("as a rerun: %+v, %v", again, err)
			}
		})
	}
}

// The option and the proposal give the same sweep for a command in a config.
func TestHydraSweepOfAConfig(t *testing.T) {
	for command, want := range map[string][]string{
		`[python, t.py, -m, "a=1,2"]`:                       {"t.py a=1", "t.py a=2"},
		`cd src && A=1,2 python t.py -m 'a=[1, 2],3' > out`: {`-c cd src && A=1,2 python t.py a="${1}" > out bash [1, 2]`, "-c cd src && A=1,2 python t.py a=3 > out"},
	} {
		r := spec.Request{Config: "a: kept\ncvlab:\n  command: " + command + "\n"}
		plain, err := spec.Make(r, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.HydraSweep = true
		for _, r := range []spec.Request{r, {Config: spec.HydraSweep(&plain.Spec).Config}} {
			made, err := spec.Make(r, nil)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, commands(t, made)); diff != "" {
				t.Error(diff)
			}
		}
	}
}

func TestHydraSweepIsRejected(t *testing.T) {
	for command, want := range map[string]string{
		"python -m train a=1,2":                     "has no Hydra -m",
		"python t.py -m a=1":                        "has no Hydra -m",
		"python t.py -m 'db=glob(*)' a=1,2":         "db=glob(*)",
		"python t.py -m 'a=range(1e300)'":           "a=range",
		"python t.py -m a=$A,2":                     "a=$A,2",
		"python t.py -m hydra/sweeper=optuna a=1,2": "hydra/sweeper",
	} {
		r := spec.Request{Config: "cvlab:\n  command: " + command + "\n"}
		if made, err := spec.Make(r, nil); err != nil || len(made.Warnings) > 0 {
			t.Errorf("%s: without the option: %+v, %v", command, made, err)
		}
		r.HydraSweep = true
		if _, err := spec.Make(r, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", command, err, want)
		}
	}
}
