//go:build integration

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// quickStart is a directory of testdata/quickstarts, with a program that is written as the quick
// start of its library would write it.
type quickStart struct {
	name string
	// dir and command default to the name and "python train.py".
	dir, command string
	// metric is the goal that cvlab should guess.
	metric string
	// rounding is the error of the values in the program's log.
	rounding float64
	// hidesTotal is set if the program tells nobody how many epochs it has.
	hidesTotal bool
}

// quickStarts begins with the slowest.
var quickStarts = []quickStart{
	{name: "ultralytics", metric: "metrics/mAP50-95(B)"},
	{name: "trainer", metric: "eval_accuracy"},
	{name: "trainer-default-saves", dir: "trainer", command: "python train.py default", metric: "eval_accuracy"},
	{name: "trainer-best-only", dir: "trainer", command: "python train.py best-only", metric: "eval_accuracy"},
	{name: "lightning", metric: "val_loss"},
	{name: "keras", metric: "val_acc", rounding: 1e-4},
	{name: "keras-checkpoints", dir: "keras", command: "python train.py each-epoch", metric: "val_acc", rounding: 1e-4},
	{name: "accelerate", command: "accelerate launch train.py", metric: "accuracy", hidesTotal: true},
	{name: "hydra", metric: "val_acc"},
	{name: "pytorch", metric: "test/Accuracy", hidesTotal: true},
}

// quickStartEpochs is EPOCHS in study.py.
const quickStartEpochs = 4

// TestLibrariesAtFirstSight submits each quick start as a member, without a flag, to nodes that run
// as root. It has no network, so the libraries reach none of their services.
func TestLibrariesAtFirstSight(t *testing.T) {
	environment := needs.Frameworks(t)
	if !isolated(t) {
		return
	}
	t.Setenv("GOTMPDIR", "/var/tmp") // cvlab would ignore what a program leaves in a home below /tmp
	s := newSharedMachine(t, "ana")
	s.up(nil)
	second := s.lab.machine("m2", "--sim-gpus", "5")
	second.wrapper = s.wrapper
	second.Env = s.Env
	second.join(s.machine, s.lab.joinToken(1, time.Hour))
	ana := s.people["ana"]
	ana.env = append(ana.env, "CONDA_PREFIX="+environment, "PATH="+environment+"/bin:/usr/bin:/bin")
	for _, q := range quickStarts {
		t.Run(q.name, func(t *testing.T) {
			r := &quickStartRun{quickStart: q, t: t, lab: s.lab, member: *ana}
			r.checkOut()
			t.Parallel()
			r.submit()
			for finished := 1; finished < quickStartEpochs; finished++ {
				r.checkLive(finished)
			}
			d := r.await("the result", func(d api.Detail) bool { return d.Status == fsm.Completed })
			r.checkResult(d)
			r.checkQuiet(d)
		})
	}
}

// quickStartRun is the run of a quickStart.
type quickStartRun struct {
	quickStart
	t      *testing.T
	lab    *lab
	member person
	id     uint64
}

// checkOut gives the member a git repository with the program, and a project for it.
func (r *quickStartRun) checkOut() {
	r.member.t = r.t
	r.member.dir = filepath.Join(r.member.home, r.name+"-study")
	const script = `cp -r "$0" "$1" && cp "$0/../study.py" "$1" && cd "$1" && git init -q && git add . &&
		git -c user.name=test -c user.email=test@example.com commit -qm Start && chown -R ana: .`
	from := filepath.Join("testdata/quickstarts", cmp.Or(r.dir, r.name))
	if out, err := exec.CommandContext(r.t.Context(), "sh", "-c", script, from, r.member.dir).CombinedOutput(); err != nil {
		r.t.Fatalf("%v: %s", err, out)
	}
	r.member.must("project", "use", r.name)
}

func (r *quickStartRun) submit() {
	command := strings.Fields(cmp.Or(r.command, "python train.py"))
	said := r.wantOnly(append([]string{"run", "--"}, command...), `Snapshotting `, `Using project `, `run \d+ added `, `Follow its output`)
	var queue api.Queue
	if err := json.Unmarshal([]byte(r.member.must("queue", "--project", r.name, "--json")), &queue); err != nil || len(queue.Experiments) != 1 {
		r.t.Fatalf("%v: %+v\n%s", err, queue, said)
	}
	r.id = queue.Experiments[0].ID
}

// wantOnly runs a command on a terminal, and requires each line to begin with one of the patterns.
func (r *quickStartRun) wantOnly(args []string, patterns ...string) string {
	r.t.Helper()
	said := regexp.MustCompile(`\x1b\[[0-9;?]*[A-Za-z]`).ReplaceAllString(r.member.onTerminalOf(1000, args...), "")
	allowed := regexp.MustCompile(`^\s*($|` + strings.Join(patterns, "|") + `)`)
	for line := range strings.FieldsFuncSeq(said, func(c rune) bool { return c == '\n' || c == '\r' }) {
		if !allowed.MatchString(line) {
			r.t.Errorf("cvlab %s also says %q", args[0], line)
		}
	}
	return said
}

// await waits for a state of the run. It fails at once if the run ends or is split.
func (r *quickStartRun) await(what string, holds func(api.Detail) bool) (d api.Detail) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), 2*time.Minute)
	defer cancel()
	reached := false
	_ = until(ctx, what, func() bool { // reached has the outcome
		if got, err := r.lab.machines[0].client().Get(ctx, r.id); err == nil {
			d = got
		}
		reached = holds(d)
		return reached || d.EndedAt != nil || len(d.Trainings) > 0
	})
	if !reached || len(d.Trainings) > 0 {
		id := word(r.id)
		r.t.Fatalf("want one training with %s; the progress is %+v\n%s%s%s", what, d.Progress,
			r.member.must("show", id), r.member.must("metrics", id), r.member.must("logs", id))
	}
	return d
}

// curve returns the values of the goal, as a machine shows them.
func (r *quickStartRun) curve(m *machine) []api.Number {
	got, _ := m.client().Metrics(r.t.Context(), r.id, 0, 100) // empty until the run starts
	for _, s := range got.Series {
		if s.Key == r.metric {
			return s.Values
		}
	}
	return nil
}

// checkLive checks the run while it lingers after some epochs, and lets it continue.
func (r *quickStartRun) checkLive(finished int) {
	r.await(fmt.Sprintf("%d values", finished), func(api.Detail) bool {
		return len(r.curve(r.lab.machines[0])) == finished && len(r.curve(r.lab.machines[1])) == finished
	})
	d := r.await(fmt.Sprintf("the progress of %d epochs", finished), func(d api.Detail) bool {
		// A line that names an epoch does not show whether the epoch begins or ends.
		if d.Progress == nil || d.Progress.Epoch < finished || d.Progress.Epoch > finished+1 {
			return false
		}
		if r.hidesTotal {
			return d.Progress.Fraction == 0
		}
		behind := float64(finished) - d.Progress.Fraction*quickStartEpochs
		return behind > -0.1 && behind < 1.1
	})
	r.wantOnly([]string{"why", word(r.id)}, `running on `, `GPU utilization `, `[\d.]+ CPU cores`, `epoch \d`, `\d+% done`, `Expected to finish `, `Where it spends `)
	if err := os.WriteFile(filepath.Join(d.WorkDir, "code", fmt.Sprint("seen-", finished)), nil, 0o644); err != nil {
		r.t.Fatal(err)
	}
}

// checkResult compares the curve, the result and the best checkpoint with the program's verdict.
func (r *quickStartRun) checkResult(d api.Detail) {
	want := verdictOf(r.t, r.lab.machines[0].client(), r.id)
	near := func(got api.Number, want float64) bool { return math.Abs(float64(got)-want) <= max(1e-6, r.rounding) }
	for _, m := range r.lab.machines {
		if got := r.curve(m); len(got) != quickStartEpochs || !slices.EqualFunc(got, want.Values, near) {
			r.t.Errorf("%s shows the curve %v, want %v", m.Name, got, want.Values)
		}
	}
	best := slices.Max(want.Values)
	if strings.HasSuffix(r.metric, "loss") {
		best = slices.Min(want.Values)
	}
	if got := d.Result; got == nil || got.Ranking.Metric != r.metric || !near(got.Value, best) {
		r.t.Errorf("the result is %+v, want %s %v", got, r.metric, best)
	}
	at, err := r.lab.machines[1].client().Locate(r.t.Context(), word(r.id)+":best")
	if err != nil || at.Path != "code/"+want.Checkpoint {
		r.t.Errorf("the best checkpoint is %+v, %v; want %s", at, err, want.Checkpoint)
	}
	if !r.hidesTotal && (d.Progress == nil || d.Progress.Fraction != 1) {
		r.t.Errorf("the final progress is %+v", d.Progress)
	}
}

// checkQuiet requires that cvlab has nothing to remark on the finished run.
func (r *quickStartRun) checkQuiet(d api.Detail) {
	id := word(r.id)
	r.wantOnly([]string{"why", id}, `completed on m\d after \w+( \w+)?$`, `More: `)
	r.wantOnly([]string{"table", r.name}, `n  `, `1  `, `Mean ± `, `Values at the step `, `The goal \S+ is a guess`)
	metrics, err := r.lab.machines[1].client().Metrics(r.t.Context(), r.id, 0, 0)
	if err != nil || len(metrics.Notes) > 0 || len(d.Conditions) > 0 {
		r.t.Errorf("notes %+v, conditions %+v, %v", metrics.Notes, d.Conditions, err)
	}
	if shown := r.member.must("show", id); strings.Contains(shown, "not among its files") {
		r.t.Errorf("a library's own files are reported:\n%s", shown)
	}
}
