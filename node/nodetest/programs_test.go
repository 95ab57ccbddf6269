//go:build full

package nodetest_test

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// The epochs that a program of testdata/programs trains in all its attempts.
const (
	eachOnce  = "1 2 3 4 5 6"
	fromStart = "1 2 3 1 2 3 4 5 6"
)

// programLab runs the programs of testdata/programs.
type programLab struct {
	*sharedLab
	python string
}

func (l programLab) in(t *testing.T) programLab { return programLab{l.sharedLab.in(t), l.python} }

// add submits a program, given as its name and arguments, with one retry by default.
func (l programLab) add(command string, r api.AddRequest) api.Added {
	l.t.Helper()
	words := strings.Fields(command)
	dir, err := filepath.Abs("testdata/programs")
	fixture.Must(l.t, err)
	r.Command = append([]string{l.python, filepath.Join(dir, words[0])}, words[1:]...)
	if strings.HasSuffix(words[0], ".sh") {
		r.Command[0] = "sh"
	}
	env := map[string]string{"GATES": l.gates, "PYTHON": l.python, "PYTHONDONTWRITEBYTECODE": "1", "OMP_NUM_THREADS": "1", "GLOO_SOCKET_IFNAME": "lo"}
	maps.Copy(env, r.Env)
	r.Env = env
	if r.Nodes == 0 {
		r.GPUs = new(0)
	}
	if r.Retries == nil {
		r.Retries = new(1)
	}
	added, err := l.Client().Add(l.t.Context(), r)
	fixture.Must(l.t, err)
	return added
}

func (l programLab) run(command string, r api.AddRequest) api.Detail {
	l.t.Helper()
	return l.WaitStatus(l.add(command, r).Experiments[0].ID, fsm.Completed)
}

func (l programLab) epochs(id uint64) string {
	text, _ := os.ReadFile(filepath.Join(l.gates, fmt.Sprint("epochs-", id))) // missing if none was trained
	return strings.TrimSpace(string(text))
}

func (l programLab) weights(id uint64) string {
	return regexp.MustCompile(`(?m)^weights \w+`).FindString(l.Output(id))
}

// undisturbed returns the weights of a program that runs without an interruption or the hooks.
func (l programLab) undisturbed(command string) string {
	l.t.Helper()
	words := strings.Fields(command)
	script, err := filepath.Abs("testdata/programs/" + words[0])
	fixture.Must(l.t, err)
	id := l.submit("ana", "CVLAB_HOOKS=off CVLAB_ATTEMPT=0 "+l.python+" -B "+script+" "+strings.Join(words[1:], " "), api.AddRequest{})
	l.WaitStatus(id, fsm.Completed)
	if _, _, err := l.Client().OpenFile(l.t.Context(), client.FilesQuery{ID: id}, runs.FactsFile, 0); err == nil || l.weights(id) == "" {
		l.t.Fatalf("the hooks have run, or the program has not:\n%s", l.Output(id))
	}
	return l.weights(id)
}

// continuation is how a program is expected to continue.
type continuation struct {
	command, onResume string
	added             string // a pattern for the last attempt's note and the first line of its log
	state, epochs     string
	attempts          int // 0 means 2
}

func (l programLab) want(c continuation, weights string) api.Detail {
	l.t.Helper()
	d := l.run(c.command, api.AddRequest{OnResume: c.onResume})
	last := d.Attempts[len(d.Attempts)-1]
	output := l.Output(d.ID)
	if !regexp.MustCompile(c.added).MatchString(last.Added) || (last.Added != "" && !strings.HasPrefix(output, "cvlab: "+last.Added+"\n")) {
		l.t.Errorf("added %q, want %q, also first in:\n%s", last.Added, c.added, output)
	}
	if d.Restart == nil || d.Restart.State != c.state || len(d.Attempts) != max(2, c.attempts) {
		l.t.Fatalf("%d attempts and %+v, want %s:\n%s", len(d.Attempts), d.Restart, c.state, output)
	}
	if got := l.epochs(d.ID); got != c.epochs || (strings.HasSuffix(got, "6") && l.weights(d.ID) != weights) {
		l.t.Errorf("trained the epochs %s, want %s and %s:\n%s", got, c.epochs, weights, output)
	}
	if c.state != api.Resumed && d.Restart.Fetch != fmt.Sprintf("cvlab get %d --attempt 1", d.ID) {
		l.t.Errorf("the earlier checkpoint is fetched with %q", d.Restart.Fetch)
	}
	return d
}

// wantFallback checks that a run's second attempt was rejected, and that its third started over.
func (l programLab) wantFallback(d api.Detail, why, weights string) {
	l.t.Helper()
	last := d.Attempts[len(d.Attempts)-1]
	if len(d.Attempts) != 3 || !strings.Contains(last.Added, "attempt 2: "+why) || l.weights(d.ID) != weights {
		l.t.Errorf("%d attempts, the last with %q, want %q and %s:\n%s", len(d.Attempts), last.Added, why, weights, l.Output(d.ID))
	}
}

// Each machine has its own rank's arguments and facts.
func TestProgramsContinueAcrossMachines(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	shared, _ := twoMachines(t)
	l := programLab{shared, needs.Python(t, "torch")}
	weights := l.undisturbed("itself.py")
	d := l.run("machines.sh", api.AddRequest{Nodes: 2})
	if len(d.Attempts) != 2 || l.epochs(d.ID) != eachOnce || l.weights(d.ID) != weights {
		t.Errorf("%d attempts trained the epochs %s:\n%s", len(d.Attempts), l.epochs(d.ID), l.Output(d.ID))
	}
	l.wantFallback(l.run("machines.sh --forgetful 1", api.AddRequest{Nodes: 2}), "rank 1 did not resume", weights)

	// The user's own arguments are not withdrawn. Rank 0 must not finish the step of epoch 4.
	added := l.add("machines.sh --stale 1", api.AddRequest{Nodes: 2, OnResume: "--resume last.pt"})
	d = l.WaitStatus(added.Experiments[0].ID, fsm.Failed)
	named := strings.Contains(d.Message, "rank 1 did not resume from the same checkpoint")
	if output := l.Output(d.ID); !named || len(d.Attempts) != 2 || strings.Contains(output, "Epoch 4") {
		t.Errorf("%d attempts ended with %q:\n%s", len(d.Attempts), d.Message, output)
	}
}

func TestProgramsContinue(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	programsContinue(t, needs.Python(t, "torch"))
}

// programsContinue runs a program for each convention and each trap. All must end with the weights
// of an undisturbed run, and say truly how they got there.
func programsContinue(t *testing.T, python string) {
	lab := programLab{newSharedLab(t, 24), python}
	weights := lab.undisturbed("itself.py")
	for name, c := range map[string]continuation{
		"a flag":                     {"flag.py", "", `added --auto_resume,`, api.Resumed, eachOnce, 0},
		"by itself":                  {"itself.py", "", `^nothing was added`, api.Resumed, eachOnce, 0},
		"renames and newer files":    {"renamed.py", "", `--resume=\S+/output/\d+/last.pth,`, api.Resumed, eachOnce, 0},
		"a buffer":                   {"buffer.py LR 1", "", `--resume=\S+/model.pth,`, api.Resumed, eachOnce, 0},
		"a directory":                {"directory.py", "", `--resume_from_checkpoint=\S+/checkpoint-2,`, api.Resumed, "1 2 3 3 4 5 6", 0},
		"Lightning":                  {"framework.py --use lightning", "", `ckpt_path=\S+/step=3.ckpt`, api.Resumed, eachOnce, 0},
		"Trainer":                    {"framework.py --use transformers", "", `/checkpoint-3 to the trainer`, api.Resumed, eachOnce, 0},
		"Ultralytics":                {"framework.py --use ultralytics", "", `resume=\S+/last.pt to the trainer`, api.Resumed, eachOnce, 0},
		"spawned ranks":              {"ranks.py --start spawn", "", `--resume=\S+/last.pt,`, api.Resumed, eachOnce, 0},
		"a launcher":                 {"ranks.py --start exec", "", `--resume=\S+/last.pt,`, api.Resumed, eachOnce, 0},
		"numbered ranks":             {"ranks.py --start numbered", "", `--resume=\S+/last.pt,`, api.Resumed, eachOnce, 0},
		"a rank with more arguments": {"ranks.py --start child", "", `--resume=\S+/last.pt,`, api.Resumed, eachOnce, 0},
		"ranks that share a file":    {"ranks.py --start exec --rank_1_saves last.pt", "", `--resume=\S+/last.pt,`, api.Resumed, eachOnce, 0},
		"a rank with its own file":   {"ranks.py --start exec --rank_1_saves 1.pt", "", `--resume=\S+/last.pt,`, api.Resumed, eachOnce, 0},
		"its own load_state_dict":    {"optimizers.py --how own-load", "", `--resume=`, api.Resumed, eachOnce, 0},
		"a wrapped optimizer":        {"optimizers.py --how wrapper", "", `--resume=`, api.Resumed, eachOnce, 0},
		"a pickled optimizer":        {"optimizers.py --how pickled", "", `--resume=`, api.Resumed, eachOnce, 0},
		"state filled by hand":       {"optimizers.py --how by-hand", "", `--resume=`, api.Resumed, eachOnce, 0},
		"a teacher's checkpoint":     {"optimizers.py --how teacher", "", `--resume=`, api.Resumed, eachOnce, 0},
		"a final test":               {"optimizers.py --how final-test", "", `--resume=`, api.Resumed, eachOnce, 0},
		"epochs of the process":      {"counting.py --keep position", "", `--resume=`, api.Resumed, eachOnce, 0},
		"its own parser":             {"ownparser.py", "from={checkpoint}", `epoch 3.pt`, api.Resumed, eachOnce, 0},
		"a wrapper":                  {"wrapper.sh", "from={checkpoint:*2.pt}", `epoch 2.pt`, api.Resumed, "1 2 3 3 4 5 6", 0},
		"a word instead of a path":   {"named.py", "--resume latest", `added --resume latest`, api.Resumed, eachOnce, 0},
		"disabled":                   {"path.py", "none", `^$`, api.StartedOver, fromStart, 0},
		"misleading names":           {"misleading.py", "", `no resume option.*--resume is only an example`, api.StartedOver, fromStart, 0},
		"only weights":               {"weights.py", "", `no optimizer state`, api.StartedOver, fromStart, 0},
		"a start epoch":              {"path.py --start_epoch 0", "", `--start_epoch would override`, api.StartedOver, fromStart, 0},
		"several trainings":          {"folds.py", "", `several trainings`, api.StartedOver, fromStart, 0},
		"fine-tuning":                {"finetune.py", "", `attempt 2: the program did not load`, api.StartedOver, fromStart, 3},
		"a conflict":                 {"conflict.py --tuning", "", `attempt 2: the program failed`, api.StartedOver, fromStart, 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			lab.in(t).want(c, weights)
		})
	}
	// How far a rejected attempt gets depends on when it is noticed.
	for command, why := range map[string]string{
		"ranks.py --start exec --forgetful 1": "rank 1 did not resume",
		"counting.py":                         "it started again at epoch 1",
	} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			l := lab.in(t)
			l.wantFallback(l.run(command, api.AddRequest{}), why, weights)
		})
	}
	t.Run("an exit without training", func(t *testing.T) {
		t.Parallel()
		d := lab.in(t).want(continuation{"named.py", "", `without training`, api.Restarted, "1 2 3", 3}, "")
		if !strings.Contains(d.Conditions.Find(api.ConditionWarning).Message, "unverified") {
			t.Errorf("the warning is %q", d.Conditions.Find(api.ConditionWarning).Message)
		}
	})
	t.Run("a path, and a forgotten best score", func(t *testing.T) {
		t.Parallel()
		l := lab.in(t)
		d := l.want(continuation{"path.py", "", `'--resume=/.+/my last.pt'`, api.Resumed, eachOnce, 0}, weights)
		if !d.Restart.Doubtful || !strings.Contains(d.Restart.Sentence, "saved best.pt without beating") {
			t.Errorf("%+v", d.Restart)
		}
		id := l.submit("admin", python+` -c 'import torch; print(torch.load("m")["epoch"])'`, api.AddRequest{Files: map[string]string{"m": fmt.Sprint(d.ID, ":best")}})
		if l.WaitStatus(id, fsm.Completed); !strings.HasSuffix("\n"+l.Output(id), "\n2\n") {
			t.Errorf("the best checkpoint is that of epoch %s", l.Output(id))
		}
	})
	outsideCheckpointsSurvive(t, lab, weights)
	t.Run("output outside the run directory", func(t *testing.T) {
		t.Parallel()
		l := lab.in(t)
		out := t.TempDir()
		added := l.add("outside.py --output_dir "+out, api.AddRequest{})
		d := l.WaitStatus(added.Experiments[0].ID, fsm.Completed)
		files, err := l.Client().Files(t.Context(), client.FilesQuery{ID: d.ID})
		warned := slices.ContainsFunc(added.Warnings, func(p api.Problem) bool { return strings.Contains(p.Message, out+" is outside") })
		if err != nil || !warned || !slices.Equal(files.Outside, []string{"m1:" + out}) || l.epochs(d.ID) != eachOnce {
			t.Errorf("warnings %v; files outside: %v, %v; epochs %s", added.Warnings, files.Outside, err, l.epochs(d.ID))
		}
		record, _, err := l.Client().OpenFile(t.Context(), client.FilesQuery{ID: d.ID}, runs.SavesFile, 0)
		fixture.Must(t, err)
		defer record.Close()
		if text, err := io.ReadAll(record); err != nil || strings.Count(string(text), runs.Output) != 6 {
			t.Errorf("three saves and three steps have recorded %s, %v", text, err)
		}
	})
}

// The arguments reach any program as single words, from a project's default or from a later edit.
func TestOnResumeOfAnyProgram(t *testing.T) {
	t.Parallel()
	l := newSharedLab(t, 24)
	ana := newPerson(t, l.Node, "ana")
	run := func(c *person, retries int, want fsm.Status) uint64 {
		t.Helper()
		script := `echo old > 'a b;1.ckpt'; touch -d @1 *.ckpt; echo x > '$(new) 2.ckpt'; [ $# != 0 ] && printf '[%s]' "$@"`
		added, err := c.Add(t.Context(), api.AddRequest{Project: "p", Retries: &retries, Command: []string{"sh", "-c", script, "sh"}})
		fixture.Must(t, err)
		return l.WaitStatus(added.Experiments[0].ID, want).ID
	}
	wantEnd := func(id uint64, pattern string) {
		t.Helper()
		if out := l.Output(id); !regexp.MustCompile(pattern + "$").MatchString(out) {
			t.Errorf("experiment %d printed %q", id, out)
		}
	}
	first := run(ana, 0, fsm.Failed)
	_, err := ana.Bulk(t.Context(), api.BulkRequest{Action: "retry", IDs: []uint64{first}, OnResume: "--from {checkpoint}", GPUs: new(0)})
	fixture.Must(t, err)
	if d := l.WaitStatus(first, fsm.Completed); len(d.Attempts[0].GPUs) != 1 || len(d.Attempts[1].GPUs) != 0 {
		t.Errorf("the attempts had the GPUs %v and %v", d.Attempts[0].GPUs, d.Attempts[1].GPUs)
	}
	wantEnd(first, `\n\[--from\]\[/[^]]+/\$\(new\) 2.ckpt\]`)

	_, err = ana.PatchProject(t.Context(), "p", api.ProjectPatch{OnResume: new("{checkpoint:a*}")})
	fixture.Must(t, err)
	wantEnd(run(ana, 1, fsm.Completed), `\n\[/[^]]+/a b;1.ckpt\]`)
	run(newPerson(t, l.Node, "ben"), 1, fsm.Failed) // the default is ana's alone
}

func TestBatchRunWithATerminal(t *testing.T) {
	t.Parallel()
	l := newSharedLab(t, 24)
	id := l.submit("ana", `[ -t 0 ] && [ -t 1 ] && stty size </dev/tty && ! read answer && echo done`, api.AddRequest{TTY: true})
	if l.WaitStatus(id, fsm.Completed); l.Output(id) != "40 120\ndone\n" {
		t.Errorf("it printed %q", l.Output(id))
	}
}

// The batch shell gets the signal that it has declared, although its child would die of it.
func TestSlurmSignalReachesTheBatchShell(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newSharedLab(t, 24)
	added, err := l.Client().Add(t.Context(), api.AddRequest{Command: []string{"job.sh"}, Sbatch: true, Script: `#!/bin/bash
#SBATCH --time=1:00
#SBATCH --signal=B:USR2@55
trap 'kill $! && echo trapped; exit' USR2
sleep 600 &
wait
`})
	fixture.Must(t, err)
	id := added.Experiments[0].ID
	until(t, "the trap", func(context.Context) bool {
		return l.View().Experiment(id).Status.Ended() && strings.Contains(l.Output(id), "trapped")
	})
}
