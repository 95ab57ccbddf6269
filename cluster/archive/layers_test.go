//go:build full

package archive

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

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
	must(t, places.Record{Places: []places.Place{{Kind: places.Dataset, Name: "pets", Layer: "layer", Kept: kept, Secrets: []string{"token"}}}}.Write(state))
	want := map[string]string{"log.txt": "1\n", kept + "/features/1.npy": "1", kept + "/train/cats/2.npy": "2"}
	tr.awaitPoint(tr.machines["b"], want)
	if _, err := tr.a.Open(t.Context(), tr.a.run, kept+"/token"); err == nil {
		t.Error("the token can be read")
	}
	tr.wipe()
	got, _, _ := tr.restored(t, tr.machines["b"])
	want[runs.LayersFile] = `{"pets":{"kept":"` + kept + `"}}`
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

func TestDeletionsInADatasetOutliveTheirMachine(t *testing.T) {
	tr := newTraining(t, 2)
	// The cleanup has reached the layer of cars, and has removed its whiteouts.
	cars := runs.Layer{Kept: "dataset-writes-1/cars", Removed: map[string]bool{"old": true}}
	tr.a.write(t, runs.LayersFile, `{"cars":{"kept":"dataset-writes-1/cars","removed":{"old":true}}}`)
	state := workdir.State(tr.a.path("."))
	upper := filepath.Join(state, "pets/1", places.Upper)
	must(t, os.MkdirAll(filepath.Join(upper, "cats"), 0o755))
	must(t, os.WriteFile(filepath.Join(state, "pets/1", places.PathFile), []byte("train"), 0o644))
	must(t, places.Record{Places: []places.Place{
		{Kind: places.Dataset, Name: "pets", Layer: "pets", Kept: "dataset-writes-1/pets"},
		{Kind: places.Dataset, Name: "cars", Layer: "cars", Kept: cars.Kept},
	}}.Write(state))
	b := tr.machines["b"]
	awaitRemoved := func(count int) {
		until(t, "a snapshot of the layer", func() error {
			s := b.best(tr.a.run, snapshot.Quiet)
			file, hasFile := s.Entry(runs.LayersFile)
			if pets, ok := s.Shape.Layers["pets"]; !ok || len(pets.Removed) != count || !hasFile || file.Dropped {
				return fmt.Errorf("it has %+v", s.Shape.Layers)
			}
			return nil
		})
	}
	awaitRemoved(0)
	must(t, unix.Mknod(filepath.Join(upper, "cats/1.jpg"), unix.S_IFCHR, 0))
	awaitRemoved(1)
	tr.wipe()
	got, _, _ := tr.restored(t, b)
	want := runs.Layers{"cars": cars, "pets": {Kept: "dataset-writes-1/pets", Removed: map[string]bool{"train/cats/1.jpg": true}}}
	if diff := cmp.Diff(want, runs.ParseLayers([]byte(got[runs.LayersFile]))); diff != "" {
		t.Error(diff)
	}
}
