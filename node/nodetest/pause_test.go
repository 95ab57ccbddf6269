//go:build full

package nodetest_test

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

var resumable = api.AddRequest{Resumable: new(true)}

// sliced lets runs be paused after a second.
func (l *sharedLab) sliced() *sharedLab {
	l.Propose("admin", &fsm.SetScheduling{MinSlice: new(fsm.Duration(time.Second))})
	return l
}

// askForPause submits a short run of another user, and waits until an experiment is asked to pause.
func (l *sharedLab) askForPause(long uint64) (short uint64) {
	l.t.Helper()
	short = l.submit("ben", "true", api.AddRequest{})
	until(l.t, "a pause request", func(context.Context) bool { return l.attempts(long)[0].Pause != nil })
	return short
}

// verdict waits for the verdict on the second attempt of an experiment.
func (l *sharedLab) verdict(id uint64) fsm.Verdict {
	l.t.Helper()
	until(l.t, "a verdict", func(context.Context) bool { return len(l.attempts(id)) > 1 && l.attempts(id)[1].Verdict != "" })
	return l.attempts(id)[1].Verdict
}

// Three machines are full of trainings that know nothing of cvlab. A short run borrows a GPU, and
// the training that lent it ends like the others.
func TestShortRunBorrowsAGPU(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	python := needs.Python(t, "torch")
	script, err := filepath.Abs("testdata/resumable.py")
	fixture.Must(t, err)
	l := (&sharedLab{Node: nodetest.Start(t, 3).Nodes[0], t: t, gates: t.TempDir()}).sliced()
	slow := filepath.Join(l.gates, "slow")
	fixture.Must(t, os.WriteFile(slow, nil, 0o600))
	var trainings []uint64
	for range 3 {
		trainings = append(trainings, l.submit("ana", `SLOW=$GATES/slow exec `+python+" "+script, resumable))
	}
	for _, id := range trainings {
		l.WaitStatus(id, fsm.Running)
		until(t, "the second epoch", func(context.Context) bool { return strings.Contains(l.Output(id), "Epoch 2/") })
	}

	short := l.submit("ben", "true", api.AddRequest{})
	l.WaitStatus(short, fsm.Completed)
	borrower := l.attempts(short)[0]
	t.Logf("with a checkpoint every 2s, the short run started %s after its submission", borrower.StartedAt.Sub(l.View().Experiment(short).CreatedAt))
	i := slices.IndexFunc(trainings, func(id uint64) bool {
		return l.attempts(id)[0].Class == fsm.ClassPaused && l.attempts(id)[0].Node == borrower.Node
	})
	if i < 0 {
		t.Fatal("no training was paused on the machine of the short run")
	}
	paused := trainings[i]
	l.wantAfter(borrower, l.attempts(paused)[0])

	fixture.Must(t, os.Remove(slow))
	weights := map[string]bool{}
	undisturbed := 0
	for _, id := range trainings {
		l.WaitStatus(id, fsm.Completed)
		weights[regexp.MustCompile(`weights \w{64}`).FindString(l.Output(id))] = true
		if len(l.attempts(id)) == 1 {
			undisturbed++
		}
	}
	if len(weights) != 1 || weights[""] || undisturbed == 0 {
		t.Errorf("%d trainings were undisturbed, and all ended with %v", undisturbed, weights)
	}
	e := l.View().Experiment(paused)
	resumed := l.attempts(paused)[1]
	if resumed.Token.Index < borrower.Token.Index || e.Failures+e.Losses > 0 {
		t.Errorf("attempt %s resumed, the short run was %s; %d failures, %d losses", resumed.Token, borrower.Token, e.Failures, e.Losses)
	}
	if output := l.Output(paused); strings.Contains(output, "Epoch 1/") {
		t.Errorf("the resumed attempt printed:\n%s", output)
	}
	if got := l.verdict(paused); got != fsm.VerdictResumed {
		t.Errorf("the verdict is %q: %s", got, resumed.Evidence)
	}
	got, err := l.Client().Metrics(t.Context(), paused, 0, 10, "loss")
	if err != nil || len(got.Series) != 1 || got.Series[0].Count != 200 {
		t.Errorf("want a loss for each of 200 epochs, got %+v, %v", got.Series, err)
	}
}

func TestProgramStartsOverAfterAPause(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newSharedLab(t, 24).sliced()
	long := l.start("ana", `for i in 1 2 3 4 5 6; do echo "epoch $i/50"; done
		await save
		until [ -e "$GATES/$CVLAB_EXPERIMENT-end" ] || [ ! -d "$GATES" ]; do echo $CVLAB_ATTEMPT > last.pt; sleep 1.5; done`, resumable)
	short := l.askForPause(long)
	l.open(long, "save")
	l.WaitStatus(short, fsm.Completed)
	if got := l.verdict(long); got != fsm.VerdictStartedOver {
		t.Fatalf("the verdict is %q", got)
	}
	if v := l.View(); v.Resumable(v.Experiment(long)) != fsm.ResumableStartedOver {
		t.Errorf("the run is still %s", v.Resumable(v.Experiment(long)))
	}
	l.complete(long, fsm.ClassPaused)
	if got := l.file(client.FilesQuery{ID: long, Attempt: 1}, "last.pt"); got != "1\n" {
		t.Errorf("the checkpoint of the pause is %q", got)
	}
}

func TestProgramRefusesItsOutputAfterAPause(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newSharedLab(t, 24).sliced()
	long := l.start("ana", `mkdir out || exit 1
		await save
		while [ -d "$GATES" ]; do echo 6 > out/last.pt; sleep 1.5; done`, resumable)
	l.askForPause(long)
	l.open(long, "save")
	l.WaitStatus(long, fsm.Failed)
	if v := l.View(); v.Resumable(v.Experiment(long)) != fsm.ResumableStartedOver {
		t.Errorf("the run is still %s", v.Resumable(v.Experiment(long)))
	}
	if got := l.file(client.FilesQuery{ID: long}, "out/last.pt"); got != "6\n" {
		t.Errorf("the checkpoint of the pause is %q", got)
	}
}

// The program answers SIGTERM with a save that it never finishes, and its node restarts while the
// pause is requested.
func TestPauseSurvivesATornSave(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newSharedLab(t, 24).sliced()
	long := l.start("ana", `[ -e checkpoint.json ] && exec cat checkpoint.json
		trap 'printf "{\"step\": " > checkpoint.json; await never' TERM
		await save
		while [ -d "$GATES" ]; do printf '{"step": 7}' > checkpoint.json; sleep 1.5; done`, resumable)
	short := l.askForPause(long)
	l.Stop()
	l.Start()
	l.open(long, "save")
	l.WaitStatus(short, fsm.Completed)
	l.complete(long, fsm.ClassPaused)
	if got := l.Output(long); !strings.Contains(got, "Held back: checkpoint.json") || !strings.HasSuffix(got, "\n"+`{"step": 7}`) {
		t.Errorf("it resumed from %q", got)
	}
	t.Logf("the paused attempt left %q", l.file(client.FilesQuery{ID: long, Attempt: 1}, "checkpoint.json"))
}

// No attempt inherits __pycache__, which stands for all reasons why a file is not handed on.
func TestPauseKeepsWhatWasNotHandedOn(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newSharedLab(t, 24).sliced()
	long := l.start("ana", `if [ -e last.pt ]; then
			for i in 7 8 9 10; do echo "epoch $i/50"; done
			await end; exit
		fi
		for i in 1 2 3 4 5 6; do echo "epoch $i/50"; done
		head -c 2M /dev/zero > init.pt
		mkdir __pycache__; cp init.pt __pycache__/model.pt
		await save
		# A stop during a save would keep all files, so the saves are far apart.
		while [ -d "$GATES" ]; do echo 6 > last.pt; sleep 15; done`, resumable)
	short := l.askForPause(long)
	l.open(long, "save")
	l.WaitStatus(short, fsm.Completed)
	if got := l.verdict(long); got != fsm.VerdictResumed {
		t.Fatalf("the verdict is %q", got)
	}
	l.complete(long, fsm.ClassPaused)
	until(t, "the removal of the inherited checkpoint", func(context.Context) bool {
		paused := l.attempts(long)[0]
		return paused.DiskFinal && paused.DiskBytes < 3<<20
	})
	for attempt, name := range map[int]string{1: "__pycache__/model.pt", 2: "init.pt"} {
		if got := l.file(client.FilesQuery{ID: long, Attempt: attempt}, name); len(got) != 2<<20 {
			t.Errorf("%s of attempt %d has %d bytes", name, attempt, len(got))
		}
	}
}
