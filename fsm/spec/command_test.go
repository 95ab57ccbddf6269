package spec_test

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm/spec"
)

func TestCommandIsPassedAsIs(t *testing.T) {
	argv := []string{"python", "-c", "print(';', '$(x)', '{lr}')\n", "--", "-x", ""}
	made, err := command(argv, spec.Request{})
	if err != nil {
		t.Fatal(err)
	}
	got, err := spec.Argv(&made.Spec, 0, "")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(argv, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if made.Spec.Config != "" || made.Count != 1 || len(made.Warnings) != 0 {
		t.Errorf("a bare command made %+v", made)
	}
	for _, bad := range [][]string{nil, {}, {""}, {" "}, {"a", "b\x00"}, {"a", strings.Repeat("x", 200_000)}} {
		_, err := command(bad, spec.Request{})
		if _, ok := errors.AsType[*spec.Error](err); !ok {
			t.Errorf("%.40q: %v, want an *Error", bad, err)
		}
	}
}

// TestCommandSweepsOverSettings is `cvlab run --set lr=[0.1,0.2] --set opt.name=adam -- python train.py --lr {lr}`.
func TestCommandSweepsOverSettings(t *testing.T) {
	made, err := command([]string{"python", "train.py", "--lr={lr}", "{opt.name}"}, spec.Request{Set: []string{"lr=[0.1, 0.2]", "opt.name=adam", "opt.one=[x]"}})
	if err != nil {
		t.Fatal(err)
	}
	if want := "lr: [0.1, 0.2]\nopt: {name: adam, one: [x]}\n"; made.Spec.Config != want {
		t.Errorf("config %q, want %q", made.Spec.Config, want)
	}
	got, err := spec.Argv(&made.Spec, 1, "")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"python", "train.py", "--lr=0.2", "adam"}, got); diff != "" {
		t.Error(diff)
	}
	text, err := spec.Render(&made.Spec, 1, spec.Handed{})
	if err != nil || text != "lr: 0.2\nopt: {name: adam, one: x}\n" {
		t.Errorf("config handed on: %q, %v", text, err)
	}
	if _, err := command([]string{"a"}, spec.Request{Set: []string{"cvlab.command=b"}}); err == nil {
		t.Error("two commands were accepted")
	}
}

// TestFlagsAndLists runs both forms of a command: on/off flags are there or not, lists are several words, and no value leaves its place.
func TestFlagsAndLists(t *testing.T) {
	const values = "amp: [true, false]\nlayers: [[500, \"x; touch y\"], [1000]]\nlr: 1e-4\nbatch_size: 8\nnone:\nempty: []\nnames: {one: \"a b\"}\ntop: $HOME\n"
	const line = "printf <%s> {--amp} {--no-amp} {--layers} {layers...} {--lr} {--batch-size} {--none} {--empty} {--names.one} {--top} {--unknown} ${lr} a{--amp}b"
	quoted := strings.Replace(line, "<%s>", "'<%s>'", 1)
	for ordinal, want := range map[int]string{
		0: "<--amp><--layers><500><x; touch y><500><x; touch y><--lr><1e-4><--batch-size><8><--names.one><a b><--top><$HOME><{--unknown}><LR><a--ampb>",
		3: "<--no-amp><--layers><1000><1000><--lr><1e-4><--batch-size><8><--names.one><a b><--top><$HOME><{--unknown}><LR><ab>",
	} {
		for _, command := range []string{yamlQuote(quoted), `["` + strings.Join(strings.Fields(line), `", "`) + `"]`} {
			made, err := parse("cvlab: {command: "+command+"}\n"+values, spec.Request{})
			if err != nil {
				t.Fatal(err)
			}
			argv, err := spec.Argv(&made.Spec, ordinal, "")
			if err != nil {
				t.Fatal(err)
			}
			run := exec.Command(argv[0], argv[1:]...)
			run.Dir, run.Env = t.TempDir(), []string{"lr=LR"}
			out, err := run.CombinedOutput()
			if got := strings.ReplaceAll(string(out), "<${lr}>", "<LR>"); err != nil || got != want {
				t.Errorf("experiment %d of %s\ngot  %s, %v\nwant %s", ordinal, command, got, err, want)
			}
			if left, err := os.ReadDir(run.Dir); err != nil || len(left) > 0 {
				t.Errorf("a value became script: %v, %v", left, err)
			}
		}
	}
}

// TestProgramReadsItsConfigAsAFile says: the file has the values of the one experiment, as YAML and as JSON.
func TestProgramReadsItsConfigAsAFile(t *testing.T) {
	for _, command := range []string{"train {config.yaml} --json={config.json}", "[train, \"{config.yaml}\", \"--json={config.json}\"]"} {
		made, err := parse("lr: [0.1, 1e-2]\nname: 값\nsize: [[1, 2]]\ncvlab:\n  command: "+command+"\n", spec.Request{})
		if err != nil || len(made.Warnings) > 0 {
			t.Fatal(err, made)
		}
		argv, err := spec.Argv(&made.Spec, 1, "/runs/7 8/1")
		if err != nil {
			t.Fatal(err)
		}
		if all := strings.Join(argv, " "); !strings.Contains(all, "/runs/7 8/1/config.yaml") || !strings.Contains(all, "/runs/7 8/1/config.json") {
			t.Errorf("runs %q", argv)
		}
		text, err := spec.Render(&made.Spec, 1, spec.Handed{})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := spec.AsJSON(&made.Spec, text); err != nil || got != `{"lr":1e-2,"name":"값","size":[1,2]}`+"\n" {
			t.Errorf("%s, %v", got, err)
		}
	}
	made, err := parse("lr: 1\ncvlab: {command: x}\n", spec.Request{})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := spec.AsJSON(&made.Spec, made.Spec.Config); got != "" || err != nil {
		t.Errorf("a command that does not ask gets %q, %v", got, err)
	}
}

// TestSweptButNotUsed says: equal runs under different names are told of before they are made.
func TestSweptButNotUsed(t *testing.T) {
	for command, warned := range map[string]bool{
		"train": true, "train --lr {lr}": false, "train {--lr}": false, "train {config.yaml}": false, "train $CVLAB_CONFIG": false, "train ${lr}": true,
	} {
		made, err := parse("lr: [0.1, 0.2]\nseed: 1\ncvlab: {command: \""+command+"\"}\n", spec.Request{})
		if err != nil {
			t.Fatal(err)
		}
		if got := len(made.Warnings) == 1 && made.Warnings[0].Key == "lr"; got != warned {
			t.Errorf("%s: %v", command, made.Warnings)
		}
	}
}

func TestOneWordForAWholeCommand(t *testing.T) {
	for word, refused := range map[string]bool{
		"python3 /x/train.py --lr 0.1": true, "echo test > output.txt": true, "/opt/my tools/run": false, "train": false, "./a b": false,
	} {
		_, err := command([]string{word}, spec.Request{})
		if got := err != nil && strings.Contains(err.Error(), "remove the quotes"); got != refused {
			t.Errorf("%s: %v", word, err)
		}
	}
}

func TestArgvOfTheKitIsNone(t *testing.T) {
	made, err := parse("lr: 1", spec.Request{})
	if err != nil {
		t.Fatal(err)
	}
	if argv, err := spec.Argv(&made.Spec, 0, ""); argv != nil || err != nil {
		t.Errorf("got %v, %v", argv, err)
	}
}

// TestShellValuesCannotBreakOut runs real shells: whatever the value and wherever its place, the program sees the value as
// one word, and nothing else happens.
func TestShellValuesCannotBreakOut(t *testing.T) {
	script := `# don't {v}
printf '%s\n' {v} "{v}" '{v}' a"{{v}}"b end\"{v} # '
printf '%s\n' \
  $'{v}\x41' "$(printf '[%s]' {v} '{v}')" {--v} $(( {n} * 2 ))
cat <<E
it's "{v}" $(printf '[%s]' {v})
E`
	rapid.Check(t, func(t *rapid.T) {
		v := rapid.StringOfN(rapid.RuneFrom([]rune("ab; '\"\\$(){}`|&<>*?~#!\t\n=-é")), 0, 12, -1).Draw(t, "value")
		config := "cvlab:\n  command: " + yamlQuote(script) + "\nn: 4\nv: " + yamlQuote(v) + "\n"
		made, err := parse(config, spec.Request{})
		if err != nil {
			t.Fatal(err)
		}
		argv, err := spec.Argv(&made.Spec, 0, "")
		if err != nil {
			t.Fatal(err)
		}
		out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
		want := strings.Join([]string{v, v, v, "a" + v + "b", `end"` + v, v + "A", "[" + v + "][" + v + "]", "--v", v, "8", `it's "` + v + `" [` + v + "]", ""}, "\n")
		if err != nil || string(out) != want {
			t.Fatalf("ran %q\ngot  %q, %v\nwant %q", argv, out, err, want)
		}
	})
}

// A value that needs quotes is refused where it would be lost or evaluated. Others are not.
func TestShellValuesWithoutASafePlace(t *testing.T) {
	for script, want := range map[string]string{
		"cat <<'E'\n{v}\nE":       "quoted delimiter",
		"cat <<\\E\n$(x {v})\nE":  "quoted delimiter",
		`echo $(( "{v}" + 1 ))`:   "arithmetic",
		`for f (*.py) echo '{v}'`: "not valid bash",
	} {
		config := "cvlab:\n  command: " + yamlQuote(script) + "\nv: "
		if _, err := parse(config+"a[$(b)]", spec.Request{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", script, err, want)
		}
		if _, err := parse(config+"1", spec.Request{}); err != nil {
			t.Errorf("%q with a number: %v", script, err)
		}
	}
}

// yamlQuote writes any text as a YAML scalar.
func yamlQuote(s string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\t", `\t`).Replace(s) + `"`
}

func TestSet(t *testing.T) {
	const text = "# head\nlr: 0.1  # rate\noptimizer:\n  name: adam   # which\n  list:\n    - 1\n    - 2\nflow: {a: 1, b: {c: 2}}\ndotted.key: 1\nnull_one:\nlast: x   # tail\n"
	for _, c := range []struct {
		set, want string // want: what of the text becomes what, as old=>new; or the whole refusal after "refused: "
	}{
		{"lr=0.2", "lr: 0.1=>lr: 0.2"},
		{"lr=[0.1, 0.2]", "lr: 0.1=>lr: [0.1, 0.2]"},
		{"lr=", "lr: 0.1=>lr: null"},
		{"optimizer.name=sgd", "name: adam =>name: sgd "},
		{"optimizer.list=3", "list:\n    - 1\n    - 2\n=>list: 3\n"},
		{"optimizer=sgd", "optimizer:\n  name: adam   # which\n  list:\n    - 1\n    - 2\n=>optimizer: sgd\n"},
		{"optimizer.wd=1e-4", "    - 2\n=>    - 2\n  wd: 1.0e-4\n"},
		{"lr=[1e-4, 0.1]", "lr: 0.1=>lr: [1.0e-4, 0.1]"},
		{"lr=１e−4", "lr: 0.1=>lr: 1.0e-4"},
		{"optimizer.a.b=1", "    - 2\n=>    - 2\n  a: {b: 1}\n"},
		{"flow.a=7", "{a: 1,=>{a: 7,"},
		{"flow.b.d=7", "{c: 2}=>{c: 2, d: 7}"},
		{"flow.e=[1,2]", "{c: 2}}=>{c: 2}, e: [1,2]}"},
		{"dotted.key=2", "dotted.key: 1=>dotted.key: 2"},
		{"null_one=5", "null_one:=>null_one: 5"},
		{"new=1", "# tail\n=># tail\nnew: 1\n"},
		{"model=a: b", "# tail\n=># tail\nmodel: {a: b}\n"},
		{"model=\"x # y\"", "# tail\n=># tail\nmodel: \"x # y\"\n"},
		{"cvlab.priority=high", "# tail\n=># tail\ncvlab: {priority: high}\n"},
		{"on=1", "# tail\n=># tail\n\"on\": 1\n"},
		{"lr.x=1", "refused: lr, which is not a map"},
		{"nothing", "refused: expected key=value"},
		{"=1", "refused: expected key=value"},
		{"a..b=1", "refused: expected key=value"},
		{"a=[1", "refused: is not valid YAML"},
		{"a=*x", "refused: is not valid YAML"},
		{"a=\x00", "refused: NUL"},
	} {
		t.Run(c.set, func(t *testing.T) {
			made, err := parse(text, spec.Request{Set: []string{c.set}})
			if say, refused := strings.CutPrefix(c.want, "refused: "); refused {
				if err == nil || !strings.Contains(err.Error(), say) {
					t.Fatalf("got %v, want %q", err, say)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			old, young, _ := strings.Cut(c.want, "=>")
			if diff := cmp.Diff(strings.Replace(text, old, young, 1), made.Spec.Config); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// A command gets the numbers that were typed; only cvlab-kit needs them in another form.
func TestCommandsGetTheNumbersThatWereTyped(t *testing.T) {
	made, err := parse("a: 1\n", spec.Request{Set: []string{"lr=1e-4", "cvlab.command=x"}})
	if want := "a: 1\nlr: 1e-4\ncvlab: {command: x}\n"; err != nil || made.Spec.Config != want {
		t.Errorf("%q, %v; want %q", made.Spec.Config, err, want)
	}
}

func TestSetsFollowEachOther(t *testing.T) {
	made, err := parse("{\"a\": {}}", spec.Request{Set: []string{"a.x=1", "a.y=[1, 2]", "a.y=[3, 4, 5]", "b.c.d=x y"}})
	if err != nil {
		t.Fatal(err)
	}
	if want := `{"a": {x: 1, y: [3, 4, 5]}, b: {c: {d: x y}}}`; made.Spec.Config != want || made.Count != 3 {
		t.Errorf("%d experiments of %s, want 3 of %s", made.Count, made.Spec.Config, want)
	}
}

// A sweep reaches a script by its environment, too: cvlab run --set i=[1,2] --env RANK_OF={i} -- ./script.sh
func TestVariablesTakeTheValuesOfTheirExperiment(t *testing.T) {
	env := map[string]string{"ONE": "{i}", "TWO": "run-{{i}}/{layers}", "SHELL": "${i} {unknown} {\"a\": 1}", "CONFIG": "{config.yaml}"}
	made, err := command([]string{"./script.sh"}, spec.Request{Set: []string{"i=[1, 2]", "layers=[[3, 4]]"}, Env: env})
	if err != nil {
		t.Fatal(err)
	}
	if len(made.Warnings) > 0 {
		t.Errorf("warned, though the values are used: %+v", made.Warnings)
	}
	got, err := spec.Environ(&made.Spec, 1, "/run")
	want := map[string]string{"ONE": "2", "TWO": "run-2/[3,4]", "SHELL": "${i} {unknown} {\"a\": 1}", "CONFIG": "/run/config.yaml"}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v, (-want +got):\n%s", err, diff)
	}
	if env["ONE"] != "{i}" || made.Spec.Env["ONE"] != "{i}" {
		t.Error("the submission itself was changed")
	}
}
