package archive

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/lib/workdir"
)

func TestWritesToADatasetOutliveTheirMachine(t *testing.T) {
	tr := newTraining(t, 2)
	tr.a.write(t, "log.txt", "1\n")
	state := workdir.State(tr.a.path("."))
	for name, text := range map[string]string{
		"0/upper/features/1.npy": "1", "0/upper/token": "secret", "1/path": "train/cats", "1/upper/2.npy": "2",
	} {
		name = filepath.Join(state, "layer", name)
		must(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644)))
	}
	const kept = "dataset-writes-1/pets"
	must(t, places.Record{Places: []places.Place{{Kind: places.Dataset, Layer: "layer", Kept: kept, Secrets: []string{"token"}}}}.Write(state))
	want := map[string]string{"log.txt": "1\n", kept + "/features/1.npy": "1", kept + "/train/cats/2.npy": "2"}
	tr.awaitPoint(tr.machines["b"], want)
	if _, err := tr.a.Open(t.Context(), tr.a.run, kept+"/token"); err == nil {
		t.Error("the token can be read")
	}
	tr.wipe()
	got, _, _ := tr.restored(t, tr.machines["b"])
	wantFiles(t, "restored", got, want)
}

func TestTheCacheOfADatasetMovesToTheStore(t *testing.T) {
	for _, c := range []struct{ machines, size int }{{2, 1 << 20}, {1, 100}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			tr := newTraining(t, c.machines)
			const name = "dataset-writes-1/pets/labels.cache"
			text := string(noise(1, c.size))
			tr.a.write(t, name, text)
			tr.end(JobSucceeded)
			awaitMove(t, tr.a.path(name))
			if b := tr.machines["b"]; b != nil {
				b.stop()
			}
			page, err := tr.a.List(t.Context(), tr.a.run, "", 10)
			if !slices.ContainsFunc(page.Files, func(f runs.File) bool { return f.Path == name }) {
				t.Errorf("listed %+v: %v", page, err)
			}
			got, _, _ := tr.restored(t, tr.a)
			wantFiles(t, "restored", got, map[string]string{name: text})
		})
	}
}

func TestACacheIsNeverMissingWhileItMoves(t *testing.T) {
	tr := newTraining(t, 1)
	const name = "dataset-writes-1/pets/labels.cache"
	tr.a.write(t, name, "labels")
	unlock, ok := tr.a.catalog.Locks.TryDrop(tr.a.run.Experiment) // delays the move
	if !ok {
		t.Fatal("the experiment is locked")
	}
	tr.end(JobSucceeded)
	var before *catalog.Holdings
	var e store.Entry
	until(t, "the final snapshot", func() (err error) {
		before, err = tr.a.catalog.Load(catalog.Only(tr.a.run))
		must(t, err)
		if e, ok = snapshot.Best(before.Snapshots, tr.a.run, snapshot.Final).Entry(name); !ok {
			return errors.New("it lacks the file")
		}
		return nil
	})
	unlock()
	awaitMove(t, tr.a.path(name))
	if holds, _ := before.Check(t.Context(), []store.Content{e.Content}); !holds[0].Counts() {
		t.Error("a listing that began before the move takes the file for lost")
	}
	f, err := before.Open(t.Context(), e.Content)
	must(t, err)
	must(t, f.Close())
}

func awaitMove(t *testing.T, file string) {
	t.Helper()
	until(t, "the move", func() error {
		if fsutil.Lexists(file) {
			return errors.New("the file is still there")
		}
		return nil
	})
}

func TestAnEarlierStateHasTheLastDeletions(t *testing.T) {
	tr := newTraining(t, 2)
	want := map[string]string{"last.pt": zipped(t, 1), runs.LayersFile: "before"}
	for name, text := range want {
		tr.a.write(t, name, text)
	}
	tr.awaitPoint(tr.a, want)
	tr.a.stop()
	want[runs.LayersFile] = "with deletions"
	tr.a.write(t, runs.LayersFile, want[runs.LayersFile])
	must(t, os.Mkdir(tr.a.path("checkpoint-2"), 0o755)) // a save has begun
	tr.end(JobKilled)
	tr.a.start()
	got, res, _ := tr.restored(t, tr.a)
	if res.Final {
		t.Error("the final state was restored")
	}
	wantFiles(t, "restored", got, want)
}
