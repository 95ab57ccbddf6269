//go:build full

package outputs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/lib/workdir"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/datasets"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// write creates files that are given as NAME or NAME=CONTENT.
func write(t *testing.T, dir string, files ...string) {
	t.Helper()
	for _, file := range files {
		name, text, _ := strings.Cut(file, "=")
		name = filepath.Join(dir, name)
		must(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o600)))
	}
}

func TestWhatALayerKeeps(t *testing.T) {
	dataset := func(hub string) []places.Place {
		return datasets.Places(&fsm.Spec{Inputs: []fsm.Input{{Kind: fsm.TreeDataset, Tree: "t", Hub: hub, Dataset: fsm.DatasetName{Name: "d"}}}})
	}
	const site = "env/lib/python3.12/site-packages/"
	for name, c := range map[string]struct {
		places        []places.Place
		kept, dropped []string
	}{
		"a dataset": {dataset(""), []string{"a.lock", "token"}, []string{"__pycache__/a.pyc"}},
		"a hub":     {dataset(fsm.HubHuggingFace), []string{"hub/token", "tokenizer.json"}, []string{"token", "stored_tokens"}},
		"an environment": {
			[]places.Place{{Kind: places.Environment, Layer: "environment/t", Name: "1"}},
			[]string{site + "p/runs/last.pth", "env/share/results.csv"},
			[]string{
				site + "p-1.dist-info/RECORD=p/a.py,,\n../../../bin/p,,\n", site + "p/a.py", "env/bin/p", site + "cvlab-hooks.pth",
				`env/conda-meta/q.json={"files":["lib/q.so"]}`, "env/lib/q.so",
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			run := filepath.Join(t.TempDir(), "1")
			state := workdir.State(run)
			e := hook.Ended{RunDir: run, Record: Reconstruct(run, &fsm.Attempt{Number: 1}, c.places)}
			p := e.Record.Places[0]
			write(t, filepath.Join(state, p.Layer, "0", places.Upper), slices.Concat(c.kept, c.dropped)...)
			h := &Hook{Node: &hook.Node{}}
			if err := h.Cleanup(t.Context(), e); err == nil || Unkept(state, e.Record) == "" {
				t.Errorf("without a run directory, the layer does not stay: %v", err)
			}
			must(t, errors.Join(os.Mkdir(run, 0o700), h.Cleanup(t.Context(), e), h.Cleanup(t.Context(), e)))
			var got []string
			must(t, fs.WalkDir(os.DirFS(filepath.Join(run, p.Kept)), ".", func(name string, d fs.DirEntry, err error) error {
				if err == nil && !d.IsDir() {
					got = append(got, name)
				}
				return err
			}))
			if left := Unkept(state, e.Record); !slices.Equal(got, c.kept) || left != "" {
				t.Errorf("kept %q, want %q; left: %q", got, c.kept, left)
			}
		})
	}
}

func TestNoLinkLeadsOutOfARunOrLayer(t *testing.T) {
	run := t.TempDir()
	upper := t.TempDir()
	other := t.TempDir()
	write(t, other, "d/file")
	parts := []places.Part{{Upper: upper, Path: "."}}
	must(t, os.Symlink(other, filepath.Join(run, runs.DatasetWrites+"1")))
	if moveIn(run, places.Place{Kept: runs.DatasetWrites + "1/d"}, parts) == nil || moveOut(parts[0], run, runs.DatasetWrites+"1/e") == nil {
		t.Error("a directory was moved through a link")
	}
	must(t, os.Symlink(other, filepath.Join(upper, "link")))
	if removeAgain(parts, runs.Layer{Removed: map[string]bool{"link/new": true}}) == nil {
		t.Error("a deletion was repeated through a link")
	}
}

func TestASearchNamesWhatItHasNotRead(t *testing.T) {
	home := t.TempDir()
	for i := range minEntries {
		write(t, home, "large/"+strconv.Itoa(i))
	}
	write(t, home, "a small/file")
	f := Finder{
		RunDir: filepath.Join(t.TempDir(), "7/1"), NodeDir: t.TempDir(), Mentioned: func() []string { return nil },
		Record: places.Record{Made: time.Now().Add(time.Hour), Places: []places.Place{{Kind: places.Machine, Path: home}}},
	}
	if left := f.Find(t.Context()); len(left.Paths) > 0 || !slices.Contains(left.Guessed, home+"/large") {
		t.Errorf("got %+v", left)
	}
}

func TestASearchFindsPathsThatNothingMentions(t *testing.T) {
	top := t.TempDir()
	write(t, top, "node/runs/7/1/result", "node/runs/7/state-1/a", "node/runs/8/work/a", "node/runs/.repair/a")
	want := []string{"node/runs/7/up", "disk/ana/exp/model.pt", "node/runs/out/a"}
	write(t, top, want...)
	f := Finder{
		RunDir: top + "/node/runs/7/1", NodeDir: top + "/node", Disks: []string{top}, Ended: true,
		Mentioned: func() []string { return nil }, Record: places.Record{Made: time.Now().Add(-time.Hour)},
	}
	left := f.Find(t.Context())
	got := strings.ReplaceAll(strings.Join(slices.Concat(left.Paths, left.Guessed), " "), top+"/", "")
	if got != strings.Join(want, " ") {
		t.Errorf("found %q, want %q", got, want)
	}
}

func TestASearchNamesTheRestOfADiskAtTheEnd(t *testing.T) {
	disk := t.TempDir()
	for i := range minEntries {
		write(t, disk, "ana/large/"+strconv.Itoa(i))
	}
	f := Finder{RunDir: filepath.Join(t.TempDir(), "7/1"), Disks: []string{disk}, Mentioned: func() []string { return nil }}
	f.Record.Made = time.Now().Add(time.Hour) // the smallest budget
	if left := f.Find(t.Context()); len(left.Guessed) > 0 {
		t.Errorf("a running job gets the guess %q", left.Guessed)
	}
	f.Ended = true
	if left := f.Find(t.Context()); !slices.Contains(left.Guessed, disk+"/ana/large") {
		t.Errorf("the directory that was not read is not in %q", left.Guessed)
	}
}

func TestASearchFindsAnOverwrittenFile(t *testing.T) {
	disk := t.TempDir()
	write(t, disk, "ana/exp/model.pt")
	changed := func(name string) time.Time {
		var st unix.Stat_t
		must(t, unix.Stat(filepath.Join(disk, name), &st))
		return time.Unix(st.Ctim.Unix())
	}
	for !changed("ana/exp/model.pt").After(changed("ana/exp")) { // file times are coarse
		write(t, disk, "ana/exp/model.pt=again")
	}
	f := Finder{RunDir: filepath.Join(t.TempDir(), "7/1"), Disks: []string{disk}, Mentioned: func() []string { return nil }}
	f.Record.Made = changed("ana/exp/model.pt")
	if left := f.Find(t.Context()); !slices.Equal(left.Guessed, []string{disk + "/ana/exp/model.pt"}) {
		t.Errorf("got %+v", left)
	}
}

func TestInheritedWritesAreFoundWithoutTheirRecord(t *testing.T) {
	run := t.TempDir()
	write(t, run, "dataset-writes-2/pets/a")
	list := []places.Place{{Kind: places.Dataset, Name: "pets"}, {Kind: places.Dataset, Name: "cars"}}
	assign(list, inferLayers(list, run, 4), run, 4)
	if list[0].Kept != "dataset-writes-2/pets" || list[1].Kept != "dataset-writes-4/cars" {
		t.Errorf("got %+v", list)
	}
}

// cvlab-kit replaces its state.pt, of which the node has kept a link.
func TestAReplacedCheckpointIsNotReported(t *testing.T) {
	f := Finder{RunDir: filepath.Join(t.TempDir(), "7/1"), NodeDir: "/node"}
	state := workdir.State(f.RunDir)
	write(t, state, "seen.json")
	seen := `{"paths": ["/node/attempts/1-77/kept-1/checkpoints/state.pt", "/node/data/a"], "final": true}`
	if err := os.WriteFile(filepath.Join(state, "seen.json"), []byte(seen), 0o600); err != nil {
		t.Fatal(err)
	}
	if left := f.Find(t.Context()); !slices.Equal(left.Paths, []string{"/node/data/a"}) {
		t.Errorf("got %+v", left)
	}
}
