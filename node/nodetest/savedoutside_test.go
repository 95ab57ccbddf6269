//go:build full

package nodetest_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// best returns the content of a run's best checkpoint, or the reason that it has none.
func (l *sharedLab) best(id uint64) string {
	l.t.Helper()
	at, err := l.Client().Locate(l.t.Context(), fmt.Sprint(id, ":best"))
	if err != nil {
		return err.Error()
	}
	file, _, err := l.Client().OpenFile(l.t.Context(), client.FilesQuery{ID: id, Attempt: at.Attempt}, at.Path, 0)
	fixture.Must(l.t, err)
	defer file.Close()
	text, err := io.ReadAll(file)
	fixture.Must(l.t, err)
	return string(text)
}

// savesElsewhere saves like run_glue.py of transformers with its example's /tmp/mrpc, downloads
// like torch.hub, and caches like PyTorch Geometric.
const savesElsewhere = `
import os, sys
def write(name, text="x"):
    name = os.path.join(sys.argv[1], name)
    os.makedirs(os.path.dirname(name), exist_ok=True)
    with open(name, "w") as file:
        file.write(text)
def download_url_to_file(name):
    write(name)
download_url_to_file("data/model_best.pth")
write("data/resnet50.pth")
write("data/models/best.pt", "untrained")
print("epoch 1/1 val_acc=0.9")
for name in "data/Cora/processed/data.pt", "data/features.pt", ".cache/torch/alexnet.pth", "notes.json":
    write(name)
for name in "mrpc/config.json", "mrpc/model.safetensors":
    write(name)
write("data/models/best.pt", "trained")
`

func TestCheckpointsSavedElsewhere(t *testing.T) {
	t.Parallel()
	l := newSharedLab(t, 24, 24)
	python := needs.Python(t, "sys")
	code := t.TempDir()
	fixture.WriteFiles(t, code, map[string]string{"train.py": savesElsewhere})
	train := func(out string) string { return fmt.Sprintf("%s %s/train.py %s; ", python, code, out) }

	t.Run("they become results", func(t *testing.T) {
		out := t.TempDir()
		id := l.submit("ana", train(out), api.AddRequest{})
		l.WaitStatus(id, fsm.Completed)
		fixture.Must(t, os.Remove(out+"/data/models/best.pt"))
		listed, err := l.Client().Files(t.Context(), client.FilesQuery{ID: id})
		fixture.Must(t, err)
		var kept []string
		for _, f := range listed.Files {
			if runs.IsOutside(f.Path) {
				kept = append(kept, strings.TrimPrefix(f.Path, runs.OutsideDir+out))
			}
		}
		want := []string{"/data/models/best.pt", "/mrpc/config.json", "/mrpc/model.safetensors"}
		if got := l.best(id); !slices.Equal(kept, want) || got != "trained" {
			t.Errorf("kept %q, and the best is %q", kept, got)
		}
	})
	t.Run("a later attempt has those of earlier ones", func(t *testing.T) {
		id := l.submit("ana", "[ $CVLAB_ATTEMPT = 2 ] && exit; "+train(t.TempDir())+"exit 1", api.AddRequest{Retries: new(1)})
		if l.WaitStatus(id, fsm.Completed); l.best(id) != "trained" {
			t.Errorf("the best is %q", l.best(id))
		}
	})
	t.Run("two runs write the same file", func(t *testing.T) {
		out := t.TempDir()
		script := "await go; " + train(out) + "touch " + out + "/$CVLAB_EXPERIMENT; await end"
		first := l.start("ana", script, api.AddRequest{})
		second := l.start("ana", script, api.AddRequest{})
		for _, id := range []uint64{first, second} {
			l.open(id, "go")
			waitFile(t, fmt.Sprint(out, "/", id))
		}
		for _, id := range []uint64{first, second} {
			if l.complete(id); !strings.Contains(l.best(id), "has also written") {
				t.Errorf("the best of run %d is %q", id, l.best(id))
			}
		}
	})
	t.Run("why names the result of a predecessor", func(t *testing.T) {
		source := l.submit("ana", "mkdir out; echo x >out/model.pt", api.AddRequest{})
		id := l.submit("ana", python+` -c 'open("out/model.pt")'`, api.AddRequest{After: []uint64{source}})
		l.WaitStatus(id, fsm.Failed)
		why, err := l.Client().Why(t.Context(), id)
		if want := fmt.Sprintf("--file out/model.pt=%d/out/model.pt", source); err != nil || !strings.Contains(fmt.Sprint(why.Hints), want) {
			t.Errorf("the hints are %q: %v", why.Hints, err)
		}
	})
}

func TestAnOldCopySaysItsTime(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	lab := nodetest.Start(t, 3)
	gate := t.TempDir()
	id := lab.Nodes[0].Run("echo 1 >best.pt; while [ -d " + gate + " ]; do sleep 0.1; done")
	name := lab.Nodes[0].WaitStatus(id, fsm.Running).Node
	maker := lab.Nodes[slices.IndexFunc(lab.Nodes, func(m *nodetest.Node) bool { return m.Name() == name })]
	other := lab.Other(maker)
	until(t, "a copy of the save", func(ctx context.Context) bool {
		d, err := other.Client().Get(ctx, id)
		return err == nil && d.Protection != nil && d.Protection.SavedAt != nil
	})
	maker.Stop()
	until(t, "the time of the files", func(ctx context.Context) bool {
		listed, err := other.Client().Files(ctx, client.FilesQuery{ID: id})
		return err == nil && strings.Contains(listed.Conditions.Find(api.ConditionOldFiles).Message, "as of")
	})
	until(t, "the condition of the run", func(ctx context.Context) bool {
		d, err := other.Client().Get(ctx, id)
		return err == nil && d.Conditions.Has(api.ConditionOldFiles)
	})
}
