package results

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/programs"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

// runPausing runs a command, and answers each byte on its descriptor 3 on 4, after a call of
// paused.
func runPausing(t *testing.T, cmd *exec.Cmd, paused func()) {
	requests, writer, err := os.Pipe()
	fixture.Must(t, err)
	defer requests.Close()
	input, answers, err := os.Pipe()
	fixture.Must(t, err)
	defer answers.Close()
	cmd.ExtraFiles = []*os.File{writer, input}
	fixture.Must(t, errors.Join(cmd.Start(), writer.Close(), input.Close()))
	for request := make([]byte, 1); ; {
		if _, err := requests.Read(request); err != nil {
			break
		}
		paused()
		_, err = answers.Write(request)
		fixture.Must(t, err)
	}
	_ = cmd.Wait() // as if the script ended in an echo
}

// observe takes the supervisor's place. It only finds the programs that wait for a scan.
func observe(t *testing.T, cmd *exec.Cmd, output *os.File) *programs.Observer {
	dir, err := os.OpenRoot(cmd.Dir)
	fixture.Must(t, err)
	records, err := dir.OpenFile(runs.ProcessesFile, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	fixture.Must(t, err)
	t.Cleanup(func() { fixture.Must(t, errors.Join(dir.Close(), records.Close())) })
	return programs.New(programs.Job{
		Dir: dir, Output: output,
		Roots:   func() []int { return []int{cmd.Process.Pid} },
		Ignores: func(proc.Stat) bool { return false },
		Locate:  func(path string) string { return strings.TrimPrefix(path, cmd.Dir+"/") },
		Records: func() (io.Writer, error) { return records, nil },
	})
}

// runScripts runs each script with the real hooks, as one attempt. All but the last are preempted.
func runScripts(t *testing.T, m *machine, scripts ...string) *fsm.Experiment {
	bin := t.TempDir()
	m.now = time.Now()
	fixture.Must(t, os.Symlink(needs.Python(t, "sys"), filepath.Join(bin, "python")))
	hooks, err := filepath.Abs("../../worker/internal/prepare/python")
	fixture.Must(t, err)
	program, err := os.ReadFile("testdata/train.py")
	fixture.Must(t, err)
	command := []string{"bash", "job.sh"}
	if strings.HasSuffix(scripts[0], "# no script") {
		command = []string{"python", "train.py"}
	}
	id := m.commit(&fsm.Submit{Spec: fsm.Spec{Project: "p", Command: command, Device: fsm.Device{Kind: fsm.DeviceCPU}}}).Experiments[0]
	for i, script := range scripts {
		token := m.commit(&fsm.Assign{Experiment: id, Node: fixture.NodeA}).Token
		m.commit(&fsm.Start{Token: token, Node: fixture.NodeA, BootID: "b"})
		dir := m.dirs.of(runs.Of(m.View().Attempt(token)))
		fixture.WriteFiles(t, dir, map[string]string{
			runs.Output: "", "job.sh": script, "train.py": string(program), "tune.py": string(program),
			"test.py":  `import sys; print(f"Test accuracy: 5{sys.argv[-1]}.0")`,
			"check.py": "import no_such_module",
		})
		output, err := os.OpenFile(filepath.Join(dir, runs.Output), os.O_WRONLY|os.O_APPEND, 0)
		fixture.Must(t, err)
		cmd := exec.Command("bash", "job.sh")
		cmd.Dir = dir
		cmd.Stdout = output
		cmd.Stderr = output
		cmd.Env = []string{
			"PATH=" + bin + ":/usr/bin:/bin", "PYTHONPATH=" + hooks, "PYTHONUNBUFFERED=1", "PYTHONDONTWRITEBYTECODE=1",
			"CVLAB_FACTS=" + filepath.Join(dir, runs.FactsFile), "CVLAB_SHELL_DIR=" + t.TempDir(),
		}
		observer := observe(t, cmd, output)
		runPausing(t, cmd, func() {
			observer.Scan()
			v := m.View()
			_, err := m.charts.reread(t.Context(), v, v.Experiment(id), v.Attempt(token))
			fixture.Must(t, err)
		})
		fixture.Must(t, errors.Join(observer.Close(), output.Close()))
		text, _ := os.ReadFile(output.Name())
		if strings.Contains(string(text), "cvlab: ") {
			t.Errorf("a hook has failed:\n%s", text)
		}
		m.now = time.Now()
		end := &fsm.Finish{Token: token, Node: fixture.NodeA, Class: fsm.ClassPreempted}
		if i == len(scripts)-1 {
			end.Class = fsm.ClassCompleted
			end.ExitCode = new(0)
		}
		m.finishAndMeasure(end)
	}
	return m.View().Experiment(id)
}

func (m *machine) finishAndMeasure(end *fsm.Finish) {
	m.commit(end)
	v := m.View()
	a := v.Attempt(end.Token)
	r, err := m.charts.reread(m.t.Context(), v, v.Experiment(a.Experiment), a)
	fixture.Must(m.t, err)
	m.commit(&fsm.Measure{Node: fixture.NodeA, Again: true, Runs: []fsm.Measured{{Token: end.Token, Results: r}}})
}

// threads trains in two threads, which wait for each other after each epoch.
const threads = `
import threading
turn, both = threading.Lock(), threading.Barrier(2)
def train(score):
    for epoch in 1, 2, 3:
        with turn:
            print(f"epoch {epoch}/3 val_acc={score + epoch:.1f}")
        both.wait()
for score in 60, 90:
    threading.Thread(target=train, args=[score]).start()
`

// kerasBar draws a progress bar as Keras 3 does: from a pool's threads, except for its last state.
const kerasBar = `
import threading
def draw(step, more="", end=""):
    print(f"\r{step}/4 0s 9ms/step - loss: 0.{9 - step}{more}", end=end)
for epoch in 1, 2, 3:
    print(f"Epoch {epoch}/3")
    for step in 1, 2, 3:
        thread = threading.Thread(target=draw, args=[step])
        thread.start()
        thread.join()
    draw(4, f" - val_acc: {70 + epoch}.0", "\n")
`

// outline returns a run's val_acc and test accuracy, and then those of its trainings.
func outline(e *fsm.Experiment) string {
	values := func(e *fsm.Experiment) string {
		text := fmt.Sprint(e.ResultFor("val_acc", fsm.Max).Value)
		if m := e.Results.Find("test_accuracy"); m != nil {
			text += fmt.Sprint("/", m.Last)
		}
		return strings.ReplaceAll(text, "NaN", "-")
	}
	parts := []string{values(e)}
	for _, run := range e.AsRuns() {
		if t := run.Training; t != nil {
			parts = append(parts, strings.TrimSuffix(fmt.Sprint(t.Label(), " ", values(run), " ", t.State), " finished"))
		}
	}
	return strings.Join(parts, "; ")
}

func TestResultOfTrainingsFollowsTheGoal(t *testing.T) {
	m := newMachine(t)
	e := runScripts(t, m, `echo 'print("Test accuracy: 75.0")' >>train.py; FOLDS=3 HEADING='Fold {}' python train.py`)
	if former := e.Results.Former; !slices.ContainsFunc(former, func(m fsm.Metric) bool { return m.Last == 75 }) {
		t.Errorf("the summary is not among %v", former)
	}
	for _, c := range []struct{ goal, want string }{{"test_accuracy", "-/75"}, {"val_acc", "71"}} {
		m.commit(&fsm.SetProject{Name: "p", Metric: &c.goal, Goal: new(fsm.Max)})
		fixture.Must(t, m.charts.rereadOutdated(t.Context(), m.View(), m.View().Readings()))
		if got, want := outline(m.View().Experiment(e.ID)), c.want+"; fold=0 60; fold=1 90; fold=2 63"; got != want {
			t.Errorf("with the goal %s, got %s, want %s", c.goal, got, want)
		}
		before := m.View().Index()
		fixture.Must(t, m.charts.rereadOutdated(t.Context(), m.View(), m.View().Readings()))
		if m.View().Index() != before {
			t.Error("the run was read again for the same goal")
		}
	}
}

func TestTooManyPassesAreNotRanked(t *testing.T) {
	e := runScripts(t, newMachine(t), "FOLDS=120 python train.py")
	if r := e.Results; len(r.Metrics) > 0 || !strings.Contains(r.Warning.String(), "first 100") {
		t.Errorf("the run has the metrics %v and the warning %q", r.Names(), r.Warning)
	}
}

func TestTrainingsOfScripts(t *testing.T) {
	needs.Slow(t)
	loop := func(rest string) string { return "for s in 0 1 2; do python train.py --seed $s " + rest + "; done" }
	finals := func(code string) string {
		return "echo 'import json\nfor s, v in enumerate([60.0, 90.0, 63.0]): " + code + "' >t.py; python t.py"
	}
	row := func(seed string) string {
		return finals("s == "+seed+` and print(json.dumps(dict(seed=s, val_acc=v)), file=open("r.jsonl", "a"))`) + " # no script"
	}
	crash := func(code string) string { return "export CRASH='" + code + "'; " }
	const (
		seeds    = "71; seed=0 60; seed=1 90; seed=2 63"
		folds    = "71; fold=0 60; fold=1 90; fold=2 63"
		unnamed  = "-; training=1 60; training=2 90; training=3 63"
		failed   = "61.5; seed=0 60; seed=1 89 failed; seed=2 63"
		pair     = "75; seed=0 60; seed=1 90"
		next     = "\n# next attempt\n"
		report   = "import traceback\ntry: 1/0\nexcept Exception: traceback.print_exc()"
		pause    = `os.write(3, b"."); os.read(4, 1)` // until runScripts has read the files
		watched  = `sed -i '/^        score/a\        ` + pause + "' train.py; "
		foreign  = watched + "sed -i 's,/4,,; s/== 3 and/== 4 and/' train.py; export PYTHONPATH=. CRASH='exit(3)'; "
		fixable  = foreign + `CRASH='os.path.exists("fixed") or exit(3)'; `
		lossOnly = "sed -i 's/ val_acc={score:.1f}//' train.py; "
		oneScore = lossOnly + `echo '    print(f"val_acc={score:.1f}")' >>train.py; `
		kill     = "os.kill(os.getpid(), 9)"
		cutOff   = "python train.py --seed 0; CRASH='" + kill + "' python train.py --seed 1" + next
		parallel = "mkfifo m; export MEET=m; t 0 & until grep -qs scores .cvlab-inputs-processes; do :; done; t 1; wait"
	)
	for name, c := range map[string]struct{ script, want, warning string }{
		"one":                    {"python train.py", "60", ""},
		"one and a test":         {"python -V; python -c 1; python train.py; python test.py 1", "60/51", ""},
		"one in a file":          {"nohup python train.py >t.out 2>&1 & wait; python test.py 1", "60/51", ""},
		"one on stderr":          {"STREAM=stderr python train.py >t.log", "60", ""},
		"one printed twice":      {"python train.py | tee t.log; cat t.log", "60", ""},
		"one with a filter":      {`python train.py | python -c 'for l in open(0): print(l, end="")'`, "60", ""},
		"one with a helper":      {crash(`os.system("python test.py 1")`) + "python train.py --seed 1", "90/51", ""},
		"one with ranks":         {"for r in 0 1; do RANK=$r WORLD_SIZE=2 python train.py & done; wait", "60", ""},
		"one that crashes":       {crash("1/0") + "python train.py --seed 1 2>&1 | cat", "89; train 89 failed", "ZeroDivisionError"},
		"one without a newline":  {crash(`print("epoch 3/4 val_acc=90.0", end=""); 1/0`) + "python train.py --seed 1; :", "90; train 90 failed", "ZeroDivisionError"},
		"one with retries":       {"CRASH=1/0 python train.py --seed 1 || python train.py --seed 1 --first 3", "90", ""},
		"seeds":                  {loop("--output_dir out/$s"), seeds, ""},
		"tee":                    {loop("2>&1 | tee t.log"), seeds, ""},
		"tee and cat":            {loop("| tee $s.log") + "; cat *.log", seeds, ""},
		"tee around":             {loop("") + " | tee t.log >/dev/null", seeds, ""},
		"buffering filter":       {loop("") + " 2>&1 | grep -v warning", seeds, ""},
		"files":                  {loop(">$s.txt"), seeds, ""},
		"appended file":          {loop(">>t.log 2>&1"), seeds, ""},
		"overwritten file":       {loop(">t.log 2>&1"), "63; seed=0 -; seed=1 -; seed=2 63", "overwritten"},
		"tables":                 {"export QUIET=1 TABLE={}.csv; " + loop(""), seeds, ""},
		"appended table":         {"export QUIET=1 TABLE=t.csv APPEND=1; " + loop(""), seeds, ""},
		"overwritten table":      {"export TABLE=t.csv; " + loop(""), seeds, ""},
		"only such a table":      {"export QUIET=1 TABLE=t.csv; " + loop(""), "63; seed=0 -; seed=1 -; seed=2 63", "overwritten"},
		"driver":                 {`python -c 'import os; [os.system(f"python train.py --seed {s}") for s in range(3)]'`, seeds, ""},
		"capturing driver":       {`python -c 'import subprocess as p; [print(p.getoutput(f"python train.py --seed {s}")) for s in range(3)]'`, seeds, ""},
		"tests":                  {loop("; python test.py $s"), "71/51; seed=0 60/50; seed=1 90/51; seed=2 63/52", ""},
		"only tests":             {"for d in 1 2; do python test.py --data $d; done", "-; data=1 -/51; data=2 -/52", ""},
		"settings":               {"for lr in 1 2; do python train.py --lr $lr; done", "-; lr=1 61; lr=2 62", ""},
		"unknown settings":       {"for x in 1 2; do DEPTH=$x python train.py; done", "-; training=1 60; training=2 60", ""},
		"repetitions":            {"for x in 1 2; do python train.py; done", "60; train 60; train 60", ""},
		"stages":                 {"python train.py --seed 1; LOAD=last.pt python tune.py", "60; program=train 90; program=tune 60", ""},
		"methods":                {"python train.py --seed 1; python tune.py", "-; program=train 90; program=tune 60", ""},
		"sittings":               {"CRASH='open(\"last.pt\", \"w\"); exit()' python train.py --seed 1; sed -i 's/args.first/3/' train.py; LOAD=last.pt python train.py --seed 1", "90", ""},
		"one and its plot":       {`python train.py | tee t.log; python -c 'print(open("t.log").read().replace("60", "59"))'`, "60", ""},
		"moved files":            {loop(">t.log; mv t.log $s.log"), seeds, ""},
		"selecting filter":       {"export HEADING='setting {}'; " + loop("") + " | grep epoch", seeds, ""},
		"folds of one epoch":     {"FOLDS=3 HEADING='Fold {}' python train.py --first 4", "70; fold=0 59; fold=1 89; fold=2 62", ""},
		"terminated":             {crash("import signal; signal.signal(15, lambda *_: sys.exit()); os.kill(os.getpid(), 15)") + loop(""), strings.Replace(failed, "failed", "killed", 1), "killed"},
		"folds":                  {"FOLDS=3 HEADING='Fold {}/3' python train.py; echo 'Mean val_acc: 71.0'", folds, ""},
		"folds in tables":        {"FOLDS=3 QUIET=1 TABLE=fold{}.csv python train.py", folds, ""},
		"folds in one table":     {"FOLDS=3 HEADING='Fold {}' TABLE=t.csv APPEND=1 python train.py", folds, ""},
		"folds that replace":     {"FOLDS=3 HEADING='Fold {}' TABLE=t.csv python train.py", folds, ""},
		"passes":                 {"FOLDS=3 HEADING='Run {0}: lr={0}' python train.py", unnamed, ""},
		"seeds that replace":     {"FOLDS=3 HEADING='Seed {}' TABLE=t.csv python train.py", seeds, ""},
		"passes that replace":    {"FOLDS=3 TABLE=t.csv python train.py", unnamed, ""},
		"long output":            {"FOLDS=3 HEADING='{:30000}' TABLE=t.csv python train.py", unnamed, ""},
		"two that replace":       {watched + "FOLDS=2 TABLE=t.csv python train.py", "-; training=1 60; training=2 90", ""},
		"quietly replaced":       {watched + "FOLDS=3 QUIET=1 TABLE=t.csv python train.py", "63", "written to t.csv"},
		"replaced scores":        {lossOnly + "FOLDS=3 HEADING='Seed {}' TABLE=t.csv python train.py", "-; seed=0 -; seed=1 -; seed=2 -", "written to t.csv"},
		"replaced own log":       {watched + `sed -i '/^    seed/a\    sys.stdout = open("t.log", "w", 1)' train.py; FOLDS=3 python train.py`, "63", "written to t.log"},
		"watched loop":           {watched + "export TABLE=t.csv; " + loop("| tee t.log"), seeds, ""},
		"watched retry":          {watched + "export TABLE=t.csv; CRASH=1/0 python train.py --seed 1 || python train.py --seed 1", "90", ""},
		"runs without epochs":    {finals(`print(f"Run {s}: val_acc={v}")`), strings.ReplaceAll(seeds, "seed", "run"), ""},
		"trials without epochs":  {finals(`print(f"Seed: 7\nTrial {s}\nval_acc={v}")`), unnamed, ""},
		"a row for each seed":    {finals(`print(json.dumps(dict(seed=s, val_acc=v)), file=open("r.jsonl", "a"))`), "90", "as one training"},
		"a row in each attempt":  {row("0") + next + row("1"), "90", "as one training"},
		"the same row again":     {row("1") + next + row("1"), "90", ""},
		"only last epochs":       {"FOLDS=3 python train.py --first 4", "89", "as one training"},
		"unnamed clients":        {lossOnly + `printf '    if fold in (1, 3): print("Round", fold)\nprint("val_acc=70.0")' >>train.py; FOLDS=4 python train.py`, "70", ""},
		"seeds within lines":     {finals(`print(f"12:00:01 INFO fold 0 of seed {s}: val_acc={v}")`), seeds, ""},
		"folds after scores":     {finals(`print(f"val_acc={v}\nFold {s} done")`), "90", "as one training"},
		"seeds in a grid":        {finals(`print(f"lr={s // 2} seed={s % 2} val_acc={v}")`), "75; seed=0 60; seed=1 90", "as one training"},
		"seeds after bars":       {finals(`print(f"Seed {s}\n" + ("#" * 99 + "\r") * 6000 + f"\nval_acc={v}")`), seeds, ""},
		"number of episodes":     {oneScore + "FOLDS=3 HEADING='episodes: 600' python train.py", "89", "as one training"},
		"last epochs again":      {":" + next + "FOLDS=3 python train.py --first 4", "89", "as one training"},
		"appended seeds":         {`echo '{"seed": 9, "val_acc": 1}' >r.jsonl; python test.py 1 >/dev/null; ` + finals(`print(json.dumps(dict(seed=s, val_acc=v)), file=open("r.jsonl", "a"))`), "90", "as one training"},
		"temporary JSON":         {crash(`print("{\"epoch\": 2, \"val_acc\": 89}", end="", file=open("metrics.json", "w"), flush=True); `+pause+`; os.remove("metrics.json")`) + "python train.py --seed 1", "90", ""},
		"replaced earlier":       {watched + "FOLDS=2 QUIET=1 TABLE=t.csv python train.py # no script" + next + "FOLDS=3 SKIPPED=2 QUIET=1 TABLE=t.csv python train.py", "63", "written to t.csv"},
		"removed by itself":      {crash(pause) + "QUIET=1 TABLE=t.csv python train.py --seed 1; rm t.csv # no script", "89", "t.csv was removed"},
		"rounds":                 {"FOLDS=3 HEADING='Round {}' python train.py", unnamed, ""},
		"rounds with a test":     {oneScore + "FOLDS=3 HEADING='Round {}' python train.py", "89", "as one training"},
		"clients":                {oneScore + "FOLDS=3 HEADING='Client {}' python train.py", "89", ""},
		"validating clients":     {"FOLDS=3 HEADING='Client {}' python train.py", "90", "as one training"},
		"many inner loops":       {oneScore + "FOLDS=120 python train.py", "89", "as one training"},
		"no hooks, a table":      {"export PYTHONPATH=. TABLE=t.csv; " + loop(""), unnamed, ""},
		"no hooks, replaced":     {watched + "export PYTHONPATH=.; " + loop(">t.log"), "63", "written to t.log"},
		"no hooks, killed":       {crash(kill) + "PYTHONPATH=. python train.py --seed 1 | tee t.log", "89", "may be incomplete"},
		"exit behind a pipe":     {foreign + crash(`os.system("until grep -qs 90 t.log; do :; done"); `+pause+"; exit(3)") + "python train.py --seed 1 2>&1 | tee t.log", "90; command 90 failed", "code 3"},
		"exit by a signal":       {foreign + crash(kill) + loop(""), "-; training=1 60; training=2 90 killed; training=3 63", "killed"},
		"exit of a pass":         {foreign + "FOLDS=2 python train.py >t.log", "60; training=1 60; training=2 90 failed", "code 3"},
		"exit with a table":      {foreign + "QUIET=1 TABLE=t.csv python train.py --seed 1", "90; command 90 failed", "code 3"},
		"exit before values":     {foreign + `sed -i '/^settings/a ` + pause + "; args.seed and exit(2)' train.py; python train.py; python train.py --seed 1", "60", "(train.py) exited with code 2"},
		"exit and a skip":        {fixable + "python train.py; python train.py --seed 1" + next + fixable + "touch fixed; python train.py --seed 1; python train.py --seed 2", unnamed, ""},
		"exit and a config":      {foreign + "echo 0 >c.conf; python train.py --output_dir c.conf" + next + foreign + "echo 2 >c.conf; python train.py --output_dir c.conf", "60; training=1 60 cut_off; training=2 60", "cut off"},
		"exit and an excerpt":    {foreign + "sed -i 's/epoch {epoch} //' train.py; for s in 0 2; do python train.py --seed $s >seed$s.log; done; tail -n1 *.log", "61.5; seed=0 60; seed=2 63", ""},
		"exit and a copy":        {foreign + "CRASH=; " + loop("| tee seed$s.log 3>&-") + "; grep 'epoch 3' *.log", seeds, ""},
		"exit and a shared copy": {foreign + "CRASH=; " + loop("| tee -a t.log 3>&-") + "; grep 'epoch 3' t.log", unnamed, ""},
		"exit and a whole copy":  {foreign + "CRASH=; " + loop("| tee -a t.log 3>&-") + "; cat t.log", unnamed, ""},
		"exit and a new value":   {foreign + "python train.py | tee t.log 3>&-; echo Test accuracy: 60.0", "60/60", ""},
		"no hooks, a summary":    {"export PYTHONPATH=.; " + loop(">>t.log") + `; echo "$(grep 'epoch 3' t.log)" >>t.log`, "-; training=1 60; training=2 90; training=3 90", "3) may include values of other"},
		"no hooks, copies":       {"export PYTHONPATH=.; for s in 0 1; do python train.py --seed $s | tee t.log; cat t.log; done", "-; training=1 60; training=2 60; training=3 90; training=4 90", "may include values of other"},
		"no hooks, a stray line": {"export PYTHONPATH=.; python train.py; python train.py --seed 1 | grep 1/4; python train.py --seed 2", "-; training=1 60; training=2 88", "2) may include values of other"},
		"exit, copies and tests": {foreign + "CRASH=; " + loop("| tee seed$s.log 3>&-; python test.py $s"), "71/51; seed=0 60/50; seed=1 90/51; seed=2 63/52", ""},
		"exit and a retry":       {foreign + "python train.py --seed 1 || CRASH= python train.py --seed 1 --first 4", "90", ""},
		"exit of a probe":        {foreign + "python train.py; python -c 'import os; " + pause + "; exit(1)' || :", "60", ""},
		"exit of a monitor":      {foreign + "python -c 'import signal; signal.pause()' & python train.py; kill $!; wait", "60", ""},
		"exit in a driver":       {foreign + `python -c 'import os; os.system("python train.py --seed 1")'`, "90", "because train.py exited"},
		"exit before the total":  {watched + "PYTHONPATH=. CRASH='exit()' python train.py --seed 1", "89", ""},
		"hooks for the first":    {"python train.py --first 2; PYTHONPATH=. python train.py --seed 1", "90", "as one training"},
		"no hooks, stopped":      {crash(`print("Early stopping"); exit()`) + "PYTHONPATH=. python train.py --seed 1", "89", ""},
		"no hooks, a driver":     {crash(kill) + `python -c 'import os; os.system("python -uI train.py --seed 1 | cat")'`, "89", "may be incomplete"},
		"hooks for the test":     {"(export PYTHONPATH=.; " + loop("") + "); python test.py 1", unnamed, ""},
		"no hooks":               {"export PYTHONPATH=.; " + loop(""), unnamed, ""},
		"no hooks, a file":       {"PYTHONPATH=. python train.py >t.log", "60", ""},
		"no hooks, a crash":      {"PYTHONPATH=. CRASH=1/0 python train.py --seed 1", "89; command 89 failed", "seems to have failed"},
		"exception":              {crash("1/0") + loop("2>&1 | tee t.log"), failed, "training 2 (seed=1) failed with ZeroDivisionError"},
		"sys.exit":               {crash("sys.exit(3)") + loop("|| true"), failed, "code 3"},
		"caught error":           {crash(report+"; exit()") + loop(">$s.log"), failed, "seems to have failed"},
		"caught, no total":       {"export QUIET=1 TABLE={}.csv; " + crash(report+"; exit()") + loop(""), failed, "seems to have failed"},
		"caught, goes on":        {crash(report) + loop(">$s.log"), seeds, ""},
		"replaced stdout":        {`sed -i '/^settings/a sys.stdout = open(f"{args.seed}.txt", "w")' train.py; ` + loop(""), seeds, ""},
		"moved while read":       {crash(pause) + "python train.py --seed 1 >t.txt; mv t.txt 1.log", "90", ""},
		"removed while read":     {crash(pause) + loop(">$s.log; rm -f 1.log"), "61.5; seed=0 60; seed=1 -; seed=2 63", "removed"},
		"removed table":          {crash(pause) + "QUIET=1 TABLE=t.csv python train.py --seed 1; rm t.csv", "89", "t.csv was removed"},
		"moved table":            {crash(pause) + "QUIET=1 TABLE=t.csv python train.py --seed 1; mkdir r; mv t.csv r", "90", ""},
		"edited files":           {loop(">$s.log; sed -i 1i" + strings.Repeat("=", 80) + " $s.log"), seeds, ""},
		"SystemExit":             {crash(`raise SystemExit("no data")`) + loop(""), failed, "no data"},
		"os._exit":               {crash("os._exit(4)") + loop(""), failed, "code 4"},
		"caught exit":            {crash("try: sys.exit(3)\nexcept SystemExit as e: kept = e") + loop(""), seeds, ""},
		"early stop":             {crash("raise SystemExit(0)") + "python train.py --seed 1", "89", ""},
		"signal":                 {crash(kill) + loop(""), "61.5; seed=0 60; seed=1 89 killed; seed=2 63", "killed"},
		"bad option":             {"python train.py --seed 0; python train.py --seed x", "60; seed=0 60; seed=x - failed", "code 2"},
		"probes":                 {"python -c 'import apex' || :\nif ! python check.py; then :; fi\npython train.py", "60", ""},
		"fallback":               {"python train.py --lr x || python train.py", "60", ""},
		"failed stage":           {"python check.py; python train.py", "60", "no_such_module"},
		"failed stage, skipped":  {"python check.py; python train.py" + next + "python train.py", "60", "no_such_module"},
		"failed stage, again":    {"python check.py; python train.py" + next + "touch no_such_module.py; python check.py; python train.py", "60", ""},
		"skipped repetitions":    {"python train.py >a.log; python train.py >b.log" + next + "python train.py >c.log", "60; train 60; train 60; train 60", ""},
		"skipped config":         {"X=1 python train.py" + next + "X=2 python train.py; X=3 python train.py", "-; training=1 60; training=2 60; training=3 60", ""},
		"skipped and quoted":     {crash("1/0") + loop("") + next + "echo epoch 4/4 loss=0.250 val_acc=62.0", failed, "ZeroDivisionError"},
		"skipped and summed up":  {crash("1/0") + loop("") + next + "echo final val_acc=60.0; echo final val_acc=63.0", failed, "ZeroDivisionError"},
		"lost beginning":         {crash(kill) + "python train.py --seed 1 | sed d" + next + "python train.py --seed 1 --first 3", "90", "may lack values"},
		"lost middle":            {cutOff + "python train.py --seed 1 --first 4", "74.5; seed=0 60; seed=1 89", "(seed=1) may lack values"},
		"lost rows":              {crash(`open("t.csv", "w"); `+kill) + "QUIET=1 TABLE=t.csv python train.py --seed 1 # no script" + next + "QUIET=1 TABLE=t.csv python train.py --seed 1 --first 3", "90", "may lack values"},
		"late beginnings":        {"python train.py --first 3" + next + "python train.py --seed 1 --first 3", pair, ""},
		"skipped passes":         {"FOLDS=2 CRASH='" + kill + "' python train.py" + next + "FOLDS=3 SKIPPED=1 python train.py", "-; training=1 90; training=2 63", "may have skipped it"},
		"repeated passes":        {"FOLDS=2 CRASH='" + kill + "' python train.py" + next + "FOLDS=3 python train.py", unnamed, ""},
		"parallel files":         {"t() { python train.py --seed $1 >$1.log; }; " + parallel, pair, ""},
		"parallel tee":           {"t() { python train.py --seed $1 | tee $1.log; }; " + parallel, pair, ""},
		"parallel tables":        {"t() { TABLE={}.csv python train.py --seed $1; }; " + parallel, pair, ""},
		"parallel output":        {"t() { python train.py --seed $1; }; " + parallel, "-; seed=0 -; seed=1 -", "mixed"},
		"tasks of srun":          {"t() { SLURM_NTASKS=2 SLURM_PROCID=$1 python train.py --seed $1 >$1.log; }; " + parallel, pair, ""},
		"tasks that choose":      {`sed -i 's/args.lr/int(os.environ["SLURM_PROCID"])/' train.py; for t in 0 1; do SLURM_NTASKS=2 SLURM_PROCID=$t python train.py >$t.log; done`, "-; training=1 60; training=2 61", ""},
		"parallel threads":       {"cat >t.py <<END\n" + threads + "END\npython t.py", "-; t -", "mixed"},
		"the bar of Keras":       {"cat >t.py <<'END'\n" + kerasBar + "END\npython t.py", "73", ""},
		"module":                 {crash("raise SystemExit(5)") + strings.Replace(loop(""), "train.py", "-m train", 1), failed, "code 5"},
		"replicates":             {"python train.py --runs 3", strings.NewReplacer("fold=0", "replicate=1", "fold=1", "replicate=2", "fold=2", "replicate=3").Replace(folds), ""},
		"unknown names":          {`sed -i 's/loss=/cost=/; s/ val_acc=/ q=/' train.py; ` + loop(""), "-; seed=0 -; seed=1 -; seed=2 -", ""},
		"skipped folds":          {"FOLDS=3 HEADING='Fold {}' CRASH='" + kill + "' python train.py" + next + "FOLDS=3 HEADING='Fold {}' SKIPPED=1 python train.py", folds, ""},
		"last fold":              {"FOLDS=2 HEADING='Fold {}' CRASH='" + kill + "' python train.py" + next + "FOLDS=2 HEADING='Fold {}' SKIPPED=1 python train.py", "75; fold=0 60; fold=1 90", ""},
		"last replicate":         {"CRASH='" + kill + "' python train.py --runs 2" + next + "SKIPPED=1 python train.py --runs 2", "75; replicate=1 60; replicate=2 90", ""},
		"resumed with hooks":     {"PYTHONPATH= CRASH='" + kill + "' python train.py --seed 1" + next + "python train.py --seed 1 --first 3", "90", ""},
		"started over":           {cutOff + loop(""), seeds, ""},
		"resumed":                {cutOff + "python train.py --seed 1 --first 3; python train.py --seed 2", seeds, ""},
		"skipped":                {cutOff + "python train.py --seed 2", "61.5; seed=0 60; seed=1 89 cut_off; seed=2 63", "cut off"},
		"skipped by itself":      {cutOff + "python train.py --seed 1 --first 9", "60; seed=0 60; seed=1 89 cut_off", "cut off"},
		"stopped in order":       {strings.Replace(cutOff, kill, "sys.exit()", 1) + ":", "60; seed=0 60; seed=1 89 cut_off", "cut off"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if strings.HasPrefix(name, "exit ") {
				needs.Root(t) // on older kernels
			}
			e := runScripts(t, newMachine(t), strings.Split(c.script, next)...)
			if got := outline(e); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
			if got := e.Results.Warning.String(); !strings.Contains(got, c.warning) || (c.warning == "" && got != "") {
				t.Errorf("the warning is %q, want %q", got, c.warning)
			}
		})
	}
}
