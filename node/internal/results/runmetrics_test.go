package results

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

// Columns of other machines' runs are cached up to a size limit, and the oldest are evicted first.
func TestColumnsOfOthersAreBounded(t *testing.T) {
	c := &Charts{Self: fixture.NodeA, CacheDir: t.TempDir(), Logger: fixture.Quiet()}
	now := time.Now()
	var dirs []string
	for i, id := range []uint64{3, 1, 2} {
		dir := c.columns(&fsm.Attempt{Experiment: id, Number: 1, Node: fixture.NodeB})
		dirs = append(dirs, dir)
		fixture.Must(t, os.MkdirAll(dir, 0o700))
		f, err := os.Create(filepath.Join(dir, "loss"))
		fixture.Must(t, err)
		fixture.Must(t, f.Truncate(roomForOthers/5*2)) // sparse, uses no disk space
		fixture.Must(t, f.Close())
		at := now.Add(time.Duration(i) * time.Minute)
		fixture.Must(t, os.Chtimes(dir, at, at))
	}
	c.tidy(dirs[0])
	left, err := filepath.Glob(filepath.Join(c.CacheDir, "copies", "columns", "*", "*"))
	fixture.Must(t, err)
	if want := []string{dirs[2], dirs[0]}; !slices.Equal(left, want) {
		t.Errorf("%q are left, want %q", left, want)
	}
}

func TestRemovedFileIsNotReadFromACopy(t *testing.T) {
	m := newMachine(t)
	token := m.commit(&fsm.Assign{Experiment: m.submit(), Node: fixture.NodeA}).Token
	a := m.View().Attempt(token)
	copies := runDirs{root: t.TempDir()}
	fixture.WriteFiles(t, m.dirs.of(runs.Of(a)), map[string]string{runs.Output: ""})
	fixture.WriteFiles(t, copies.of(runs.Of(a)), map[string]string{"t.csv": "epoch,loss\n"})
	m.charts.Files = copies
	if _, err := m.charts.filesOf(a).Open(t.Context(), "t.csv"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got the error %v", err)
	}
}
