//go:build full

package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// evaluate submits a run that prints the file that a source stands for.
func evaluate(t *testing.T, m *nodetest.Node, source string, q api.AddRequest) uint64 {
	t.Helper()
	q.Command = []string{"sh", "-c", `cat m.pt; test "$CVLAB_ATTEMPT" -ge "${SUCCEEDS_AT:-1}"`}
	q.Device = "cpu"
	q.Files = map[string]string{"m.pt": source}
	added, err := m.Client().Add(t.Context(), q)
	if err != nil {
		t.Fatalf("%s: %v", source, err)
	}
	return added.Experiments[0].ID
}

func submitHeld(t *testing.T, m *nodetest.Node, script string, set ...string) uint64 {
	t.Helper()
	added, err := m.Client().Add(t.Context(), api.AddRequest{Command: []string{"sh", "-c", script}, Device: "cpu", Hold: true, Set: set})
	if err != nil {
		t.Fatal(err)
	}
	return added.Experiments[0].ID
}

func act(t *testing.T, m *nodetest.Node, action string, ids ...uint64) {
	t.Helper()
	if _, err := m.Client().Bulk(t.Context(), api.BulkRequest{Action: action, IDs: ids}); err != nil {
		t.Fatal(err)
	}
}

func TestFilesOfUnfinishedRunsAreChosenWhenTheyEnd(t *testing.T) {
	needs.Slow(t)
	lab := nodetest.Start(t, 3)
	m := lab.Other(lab.Leader())
	// The run with the highest accuracy fails.
	sweep := submitHeld(t, m, `mkdir out; printf 'epoch,val_acc\n1,0.1\n2,0.{n}\n' > m.csv
		echo best {n} > out/best.pt; echo last {n} > out/last.pt; test {n} != 9`, "n=[5,7,9]")
	flaky := submitHeld(t, m, `echo attempt $CVLAB_ATTEMPT > last.pt; test $CVLAB_ATTEMPT = 2`)

	want := map[uint64]string{}
	for source, content := range map[string]string{
		"1/out/best.pt": "best 5", "1/best.pt": "best 5", "1/**/l*.pt": "last 5", "1:best": "best 5", "1:last": "last 5",
		"sweep:1:best": "best 7", "sweep:1/last.pt": "last 7",
	} {
		want[evaluate(t, m, source, api.AddRequest{})] = content
	}
	absent := evaluate(t, m, "1/model.pt", api.AddRequest{})
	ambiguous := evaluate(t, m, "1/*.pt", api.AddRequest{})
	afterSuccess := evaluate(t, m, "4:last", api.AddRequest{})
	afterAny := evaluate(t, m, "4:last", api.AddRequest{AfterAny: []uint64{flaky}, Env: map[string]string{"SUCCEEDS_AT": "2"}})
	again, err := m.Client().Rerun(t.Context(), evaluate(t, m, "2:best", api.AddRequest{}), api.RerunRequest{})
	if err != nil {
		t.Fatal(err)
	}
	want[again.Experiments[0].ID] = "best 7"
	ofSweep := evaluate(t, m, "sweep:1:best", api.AddRequest{})

	act(t, m, "release", sweep, sweep+2, flaky)
	m.WaitStatus(sweep+2, fsm.Failed)
	if e := m.WaitStatus(ofSweep, fsm.Pending); len(e.Attempts) > 0 || e.Spec.ChosenFiles[0].Source != "sweep:1:best" {
		t.Errorf("before the sweep has ended: %+v", e)
	}
	if _, err := m.Client().Delete(t.Context(), api.DeleteRequest{IDs: []uint64{sweep + 2}}); err == nil {
		t.Error("deleted the files of a candidate")
	}
	act(t, m, "release", sweep+1)
	for id, content := range want {
		m.WaitStatus(id, fsm.Completed)
		if got := m.Output(id); !strings.Contains(got, content) {
			t.Errorf("run %d got %q, want %q", id, got, content)
		}
	}
	chosen := m.WaitStatus(ofSweep, fsm.Completed).Spec.ChosenFiles[0]
	if chosen.Experiment != sweep+1 || chosen.Path != "out/best.pt" || !strings.Contains(chosen.Reason, "val_acc 0.7") {
		t.Errorf("chose %+v", chosen)
	}
	for id, says := range map[uint64]string{absent: "has no file model.pt", ambiguous: "matches 2 files"} {
		if e := m.WaitStatus(id, fsm.Failed); len(e.Attempts) > 0 || !strings.Contains(e.Message, says) {
			t.Errorf("run %d: %d attempts, %q", id, len(e.Attempts), e.Message)
		}
	}

	// A retry of the source requeues the run that needs its success, and changes no recorded
	// choice.
	m.WaitStatus(afterSuccess, fsm.Cancelled)
	m.WaitStatus(afterAny, fsm.Failed)
	act(t, m, "retry", flaky)
	m.WaitStatus(afterSuccess, fsm.Completed)
	act(t, m, "retry", afterAny)
	m.WaitStatus(afterAny, fsm.Completed)
	for id, content := range map[uint64]string{afterSuccess: "attempt 2", afterAny: "attempt 1"} {
		if got := m.Output(id); !strings.Contains(got, content) {
			t.Errorf("run %d got %q, want %q", id, got, content)
		}
	}
}

func TestCheckpointsAreDeletedOnMachinesThatWereAway(t *testing.T) {
	needs.Slow(t)
	const size = 1 << 20
	ctx := t.Context()
	lab := nodetest.Start(t, 3)
	id := lab.Nodes[0].Run(`printf 'epoch,val_acc\n1,0.5\n2,0.9\n3,0.7\n' > m.csv; echo hello
		for e in 1 2 3; do head -c 1048576 /dev/urandom > epoch_$e.pt; done
		echo state > optimizer_2.pt; echo state > optimizer_3.pt; echo 1 > preds_epoch_1.pt; echo 2 > centers.pt
		ln -s epoch_2.pt best.pt; ln -s epoch_3.pt last.pt`)
	e := lab.Nodes[0].WaitStatus(id, fsm.Completed)
	maker := lab.Nodes[slices.IndexFunc(lab.Nodes, func(m *nodetest.Node) bool { return m.Name() == e.Node })]
	other := lab.Other(maker)
	until(t, "the size and the copy", func(ctx context.Context) bool {
		page, err := other.Client().Files(ctx, client.FilesQuery{ID: id})
		return err == nil && page.Copies == 1 && other.View().Experiment(id).DiskBytes > 3*size
	})
	q := api.DeleteCheckpointsRequest{IDs: []uint64{id}}
	refuses := func(says string) {
		t.Helper()
		if _, err := other.Client().DeleteCheckpoints(ctx, q); err == nil || !strings.Contains(err.Error(), says) {
			t.Fatalf("got %v, want %q", err, says)
		}
	}
	waiting := evaluate(t, other, "1/epoch_1.pt", api.AddRequest{Hold: true})
	refuses(fmt.Sprint(waiting))
	act(t, other, "cancel", waiting)
	q.Listed = "of another listing"
	refuses("have changed")

	maker.Stop()
	q.Listed = ""
	q.DryRun = true
	would, err := other.Client().DeleteCheckpoints(ctx, q)
	if err != nil {
		t.Fatal(err)
	}
	var listed []string
	for _, f := range would.Runs[0].Delete {
		listed = append(listed, f.Path)
	}
	if want := []string{"epoch_1.pt", "epoch_3.pt", "last.pt", "optimizer_3.pt"}; !slices.Equal(listed, want) || would.Bytes != 2*size+6 {
		t.Fatalf("would delete %v (%d bytes), want %v", listed, would.Bytes, want)
	}
	if !strings.Contains(would.Message, "cannot be retried") {
		t.Errorf("no warning about run %d: %q", waiting, would.Message)
	}
	q.Listed = would.Listed
	q.DryRun = false
	if _, err := other.Client().DeleteCheckpoints(ctx, q); err != nil {
		t.Fatal(err)
	}

	agrees := func(when string) {
		t.Helper()
		page, err := other.Client().Files(ctx, client.FilesQuery{ID: id})
		var names []string
		for _, f := range page.Files {
			if !f.Auxiliary && !strings.HasPrefix(f.Path, ".") && !strings.HasPrefix(f.Path, "config.") {
				names = append(names, f.Path)
			}
		}
		slices.Sort(names)
		want := []string{"best.pt", "centers.pt", "epoch_2.pt", "m.csv", "optimizer_2.pt", "preds_epoch_1.pt"}
		if err != nil || !slices.Equal(names, want) || len(page.Missing)+page.Passed > 0 {
			t.Errorf("%s: files %v, missing %v, %d skipped, %v", when, names, page.Missing, page.Passed, err)
		}
		if _, err := other.Client().Locate(ctx, "1:best"); err != nil {
			t.Errorf("%s: %v", when, err)
		}
		for _, source := range []string{"1:last", "1/epoch_1.pt"} {
			if found, err := other.Client().Locate(ctx, source); err == nil || !strings.Contains(err.Error(), "was deleted") {
				t.Errorf("%s: %s is %+v, %v", when, source, found, err)
			}
		}
		if curves, err := other.Client().Metrics(ctx, id, 0, 10); err != nil || len(curves.Series) == 0 || !strings.Contains(other.Output(id), "hello") {
			t.Errorf("%s: the curves or the output are gone: %v", when, err)
		}
	}
	agrees("while its machine is offline")
	if found, err := other.Client().Locate(ctx, "1/centers.pt"); err != nil || found.Path != "centers.pt" {
		t.Errorf("found %+v, %v", found, err)
	}
	for _, m := range lab.Nodes {
		until(t, m.Name()+" to free its copies", func(context.Context) bool { return m == maker || storedBytes(m) < 2*size })
	}
	original := filepath.Join(maker.DataDir(), "runs", "1", "1", "epoch_1.pt")
	if _, err := os.Stat(original); err != nil {
		t.Fatal(err)
	}
	maker.Start()
	until(t, "the machine that was away to delete them", func(ctx context.Context) bool {
		_, err := os.Stat(original)
		page, _ := other.Client().Files(ctx, client.FilesQuery{ID: id})
		return errors.Is(err, fs.ErrNotExist) && page.Copies == 1 && page.Source == maker.Name() && other.View().Attempt(e.Attempts[0].Token).DiskFinal
	})
	agrees("after it has returned")
	if left := other.View().Experiment(id).DiskBytes; left < size || left > 2*size {
		t.Errorf("the run takes %d bytes", left)
	}
	q.Listed = ""
	refuses("no checkpoints to delete")

	// A retry may write a file again whose earlier version was deleted.
	q.IDs = []uint64{other.Run(`echo 1 > best.pt; echo $CVLAB_ATTEMPT > last.pt; test $CVLAB_ATTEMPT = 2`)}
	other.WaitStatus(q.IDs[0], fsm.Failed)
	if _, err := other.Client().DeleteCheckpoints(ctx, q); err != nil {
		t.Fatal(err)
	}
	act(t, other, "retry", q.IDs[0])
	other.WaitStatus(q.IDs[0], fsm.Completed)
	if found, err := other.Client().Locate(ctx, fmt.Sprint(q.IDs[0], ":last")); err != nil || found.Attempt != 2 {
		t.Errorf("found %+v, %v", found, err)
	}

	// A published checkpoint may have any name, and is still the last one after its deletion.
	q.IDs = []uint64{other.Run(`echo 1 > best.pt; echo 2 > tmp; mv tmp "$CVLAB_CKPT_DIR/last.json"`)}
	other.WaitStatus(q.IDs[0], fsm.Completed)
	if _, err := other.Client().DeleteCheckpoints(ctx, q); err != nil {
		t.Fatal(err)
	}
	if found, err := other.Client().Locate(ctx, fmt.Sprint(q.IDs[0], ":last")); err == nil || !strings.Contains(err.Error(), "was deleted") {
		t.Errorf("found %+v, %v", found, err)
	}

	// Nothing shows which of these is the best.
	q.IDs = []uint64{other.Run("echo 1 > epoch_1.pt; echo 2 > epoch_2.pt")}
	other.WaitStatus(q.IDs[0], fsm.Completed)
	refuses("keeps all its checkpoints")
}
