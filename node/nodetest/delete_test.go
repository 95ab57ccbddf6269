//go:build full

package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// filesOf lists the files that a machine has for an experiment.
func filesOf(t *testing.T, m *nodetest.Node, e api.Detail) (found []string) {
	t.Helper()
	token := e.Attempts[0].Token.String()
	for _, pattern := range []string{"runs/1/*", "metrics/1/*", "metrics/copies/columns/1/*", "archive/runs/" + token + "_*", "attempts/" + token + "/out.*"} {
		some, err := filepath.Glob(filepath.Join(m.DataDir(), pattern))
		if err != nil {
			t.Fatal(err)
		}
		found = append(found, some...)
	}
	return found
}

// The machine that ran an experiment is offline while a user deletes its files. When it returns, it
// deletes them and does not restore them anywhere. The run's metadata remains.
func TestFilesAreDeletedOnMachinesThatWereAway(t *testing.T) {
	needs.Slow(t)
	lab := nodetest.Start(t, 3)
	id := lab.Nodes[0].Run(`printf 'step,loss\n1,0.5\n2,0.25\n' > m.csv; head -c 100000 /dev/urandom > last.pt; echo hello`)
	e := lab.Nodes[0].WaitStatus(id, fsm.Completed)
	var maker *nodetest.Node
	for _, m := range lab.Nodes {
		if m.Name() == e.Node {
			maker = m
		}
	}
	until(t, "the size and the copy", func(ctx context.Context) bool {
		page, err := lab.Nodes[0].Client().Files(ctx, client.FilesQuery{ID: id})
		now, gerr := lab.Nodes[0].Client().Get(ctx, id)
		return err == nil && gerr == nil && page.Copies == 1 && now.DiskBytes > 100_000 && now.DiskBytes < 110_000
	})
	maker.Stop()
	other := lab.Other(maker)

	ctx := t.Context()
	would, err := other.Client().Delete(ctx, api.DeleteRequest{Select: &api.BulkSelect{Status: []fsm.Status{fsm.Completed}}, DryRun: true})
	if err != nil || len(would.Experiments) != 1 || would.Bytes < 100_000 {
		t.Fatalf("it would delete %+v, %v", would, err)
	}
	if _, err := other.Client().Delete(ctx, api.DeleteRequest{IDs: would.Experiments}); err != nil {
		t.Fatal(err)
	}
	for _, m := range lab.Nodes {
		if m != maker {
			until(t, m.Name()+" to delete its copy", func(context.Context) bool { return len(filesOf(t, m, e)) == 0 })
		}
	}
	if left := filesOf(t, maker, e); len(left) == 0 {
		t.Fatal("the machine that is away has no files: the test shows nothing")
	}
	maker.Start()
	until(t, "the machine that was away to delete them", func(context.Context) bool { return len(filesOf(t, maker, e)) == 0 })

	now, err := other.Client().Get(ctx, id)
	if err != nil || now.FilesDeleted == nil || now.DiskBytes != 0 || now.Metrics["loss"].Last != 0.25 || now.Status != fsm.Completed {
		t.Errorf("the run is now %+v, %v", now.Experiment, err)
	}
	page, err := other.Client().Files(ctx, client.FilesQuery{ID: id})
	if err != nil || len(page.Files) > 0 || !strings.Contains(page.Note, "were deleted on") {
		t.Errorf("its files are %+v, %v", page, err)
	}
	if _, err := other.Client().Logs(ctx, id, client.LogOptions{}); err == nil || !strings.Contains(err.Error(), "were deleted on") {
		t.Errorf("its output: %v", err)
	}

	// If the deletion was blocked or a file reappeared, the next start completes it.
	maker.Stop()
	again := filepath.Join(maker.DataDir(), "runs", "1", "1")
	if err := errors.Join(os.MkdirAll(again, 0o700), os.WriteFile(filepath.Join(again, "last.pt"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	maker.Start()
	until(t, "the rest to be deleted", func(context.Context) bool {
		_, err := os.Stat(again)
		return errors.Is(err, fs.ErrNotExist)
	})
}

func TestDeleteWarnsOfARetryThatNeedsTheFiles(t *testing.T) {
	m := nodetest.Start(t, 1).Nodes[0]
	source := m.Run("echo 1 > last.pt")
	m.WaitStatus(source, fsm.Completed)
	q := api.AddRequest{Command: []string{"false"}, Files: map[string]string{"init.pt": fmt.Sprint(source, "/last.pt")}}
	added, err := m.Client().Add(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	m.WaitStatus(added.Experiments[0].ID, fsm.Failed)
	would, err := m.Client().Delete(t.Context(), api.DeleteRequest{IDs: []uint64{source}, DryRun: true})
	if err != nil || !strings.Contains(would.Message, "cannot be retried") {
		t.Errorf("%+v, %v", would, err)
	}
}
