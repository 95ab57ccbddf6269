//go:build full

package nodetest_test

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// continueRun continues a run of ana, and returns the first new one.
func (l *sharedLab) continueRun(id uint64, r api.RerunRequest) uint64 {
	l.t.Helper()
	r.Continue = true
	added, err := newPerson(l.t, l.Node, "ana").Rerun(l.t.Context(), id, r)
	fixture.Must(l.t, err)
	return added.Experiments[0].ID
}

// A training is continued on another machine. That run is continued too, crashes, and is retried.
// Each attempt overwrites the best checkpoint, which only the first run has.
func TestContinuedTrainingEqualsAnUninterruptedOne(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	python := needs.Python(t, "torch")
	script, err := filepath.Abs("testdata/extended.py")
	fixture.Must(t, err)
	l, lab := twoMachines(t)
	train := func(epochs int) uint64 {
		added, err := newPerson(t, l.Node, "ana").Add(t.Context(), api.AddRequest{
			Command: []string{python, script, "--epochs", fmt.Sprint(epochs)}, Device: lab.Nodes[0].Name(),
		})
		fixture.Must(t, err)
		return added.Experiments[0].ID
	}
	first, whole := train(4), train(10)
	before := l.outcome(python, first)
	attempt := *l.attempts(first)[0]

	second := l.continueRun(first, api.RerunRequest{Set: []string{"epochs=6"}, Device: lab.Nodes[1].Name()})
	l.WaitStatus(second, fsm.Completed)
	third := l.continueRun(second, api.RerunRequest{
		Set: []string{"epochs=10"}, Device: lab.Nodes[0].Name(), Env: map[string]string{"CRASH_AFTER": "8"},
	})
	l.WaitStatus(third, fsm.Failed)
	_, err = l.Client().Bulk(t.Context(), api.BulkRequest{Action: "retry", IDs: []uint64{third}})
	fixture.Must(t, err)

	if got, want := l.outcome(python, third), l.outcome(python, whole); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	weights := func(id uint64) string { return l.file(client.FilesQuery{ID: id}, "weights.txt") }
	if got, want := weights(third), weights(whole); got != want {
		t.Errorf("the weights are %s, want %s", got, want)
	}
	for _, id := range []uint64{second, third} {
		d := l.WaitStatus(id, fsm.Completed)
		if d.Restart == nil || d.Restart.State != api.Resumed || d.Continues == nil || d.Continues.StartedOver {
			t.Fatalf("run %d has %+v and %+v, want it to have resumed", id, d.Restart, d.Continues)
		}
		if strings.Contains(d.Restart.Sentence, "now counts") {
			t.Errorf("run %d warns of the epochs that it was given: %s", id, d.Restart.Sentence)
		}
		if received := l.View().Experiment(id).Received; strings.Contains(received, "last.pt") {
			t.Errorf("the resume option is a parameter of run %d: %s", id, received)
		}
	}
	now := *l.attempts(first)[0]
	now.DiskBytes = attempt.DiskBytes
	now.DiskFinal = attempt.DiskFinal // they are measured later
	if after := l.outcome(python, first); after != before || !reflect.DeepEqual(now, attempt) {
		t.Errorf("the original has changed from %s %+v to %s %+v", before, attempt, after, now)
	}
}

// counts is a program that resumes by itself, and trains for as many epochs as EPOCHS says.
const counts = `n=$(cat last.pt 2>/dev/null || echo 0)
while [ $n -lt $EPOCHS ]; do n=$((n + 1)); echo "epoch $n val_acc=0.$n"; echo $n > last.pt; done`

func epochs(n int) map[string]string { return map[string]string{"EPOCHS": fmt.Sprint(n)} }

// Ultralytics takes its settings from the checkpoint, and cannot resume once it has finished.
func TestContinueUltralytics(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	shared, _ := twoMachines(t)
	l := programLab{shared, needs.Python(t, "torch")}
	failed := l.add("framework.py --use ultralytics", api.AddRequest{Retries: new(0)}).Experiments[0].ID
	l.WaitStatus(failed, fsm.Failed)
	rerun := func(id uint64, r api.RerunRequest) (api.Added, error) {
		r.Continue = true
		return l.Client().Rerun(t.Context(), id, r)
	}

	changed, err := rerun(failed, api.RerunRequest{Set: []string{"use=yolo"}, Hold: true})
	fixture.Must(t, err)
	if !strings.Contains(fmt.Sprint(changed.Warnings), "settings of its checkpoint") {
		t.Errorf("with another setting, the warnings are %v", changed.Warnings)
	}
	same, err := rerun(failed, api.RerunRequest{})
	fixture.Must(t, err)
	completed := l.WaitStatus(same.Experiments[0].ID, fsm.Completed).ID
	if epochs := l.epochs(completed); epochs != "4 5 6" || len(same.Warnings) > 0 {
		t.Errorf("it trained epochs %q, with the warnings %v", epochs, same.Warnings)
	}

	if _, err := rerun(completed, api.RerunRequest{}); !strings.Contains(fmt.Sprint(err), "cannot resume a finished training") {
		t.Errorf("continuing a completed training: %v", err)
	}
	_, err = rerun(completed, api.RerunRequest{OnResume: "none", Hold: true})
	fixture.Must(t, err)
}

func TestContinueWhileTheOriginalsMachineIsOff(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	lab := nodetest.Start(t, 3)
	l := &sharedLab{Node: lab.Leader(), t: t, gates: t.TempDir()}
	away := lab.Other(l.Node)
	added, err := newPerson(t, l.Node, "ana").Add(t.Context(), api.AddRequest{
		Command: []string{"sh", "-c", counts}, Env: epochs(3), Device: away.Name(),
	})
	fixture.Must(t, err)
	first := added.Experiments[0].ID
	l.WaitStatus(first, fsm.Completed)
	until(t, "a copy of the files", func(ctx context.Context) bool {
		files, err := l.Client().Files(ctx, client.FilesQuery{ID: first})
		return err == nil && files.Copies > 0
	})
	away.Stop()

	second := l.continueRun(first, api.RerunRequest{Env: epochs(5), Device: l.Name()})
	l.WaitStatus(second, fsm.Completed)
	got, err := l.Client().Metrics(t.Context(), second, 0, 100, "val_acc")
	fixture.Must(t, err)
	if len(got.Series) != 1 || fmt.Sprint(got.Series[0].Values) != "[0.1 0.2 0.3 0.4 0.5]" {
		t.Errorf("the metrics are %+v", got)
	}
}

func TestContinueSeveralMachines(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l, _ := twoMachines(t)
	first := l.submit("ana", `f=state-$NODE_RANK.pt; echo $CVLAB_EXPERIMENT >> $f; cat $f > seen`, api.AddRequest{Nodes: 2})
	l.WaitStatus(first, fsm.Completed)
	second := l.continueRun(first, api.RerunRequest{})
	l.WaitStatus(second, fsm.Completed)
	for rank := range 2 {
		if got := l.file(client.FilesQuery{ID: second, Rank: rank}, "seen"); got != fmt.Sprintf("%d\n%d\n", first, second) {
			t.Errorf("rank %d has %q", rank, got)
		}
	}
}

// The files of the original arrive unmasked, and must stay as private as they were.
func TestContinueKeepsSecrets(t *testing.T) {
	t.Parallel()
	l := newSharedLab(t, 24)
	ana, bob := newPerson(t, l.Node, "ana"), newPerson(t, l.Node, "bob")
	const secret = "first-secret-4711"
	added, err := ana.Add(t.Context(), api.AddRequest{
		Command: []string{"sh", "-c", `echo $API_TOKEN >> state.txt; cat state.txt`}, Env: map[string]string{"API_TOKEN": secret},
	})
	fixture.Must(t, err)
	first := added.Experiments[0].ID
	l.WaitStatus(first, fsm.Completed)
	if _, err := l.Client().Rerun(t.Context(), first, api.RerunRequest{Continue: true}); err == nil || !strings.Contains(err.Error(), "only ana") {
		t.Errorf("an administrator's continuation returned %v", err)
	}
	if _, err := ana.Add(t.Context(), api.AddRequest{Command: []string{"true"}, Continue: true}); err == nil {
		t.Error("a submission without an original was accepted")
	}

	second := l.continueRun(first, api.RerunRequest{Env: map[string]string{"API_TOKEN": "second-secret-0815"}})
	l.WaitStatus(second, fsm.Completed)
	file, _, err := bob.OpenFile(t.Context(), client.FilesQuery{ID: second}, "state.txt", 0)
	fixture.Must(t, err)
	defer file.Close()
	text, err := io.ReadAll(file)
	fixture.Must(t, err)
	if strings.Count(string(text), "\n") != 2 || strings.Contains(string(text)+l.Output(second), secret) {
		t.Errorf("another user reads %q and %q", text, l.Output(second))
	}
}
