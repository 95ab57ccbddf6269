package runfiles

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

func TestMain(m *testing.M) { os.Exit(leaks.Verify(m.Run())) }

// newWritten returns an archive and a run in it that has some files.
func newWritten(t *testing.T) (*archive.Archive, runs.Ref) {
	t.Helper()
	dir := t.TempDir()
	run := runs.Ref{Token: fsm.Token{RecoveryEpoch: 1, Index: 9}, Experiment: 7, Attempt: 2, Node: "a"}
	records, at := filepath.Join(dir, "attempts", "1-9"), filepath.Join(dir, "runs", "7", "2")
	fixture.Must(t, errors.Join(os.MkdirAll(records, 0o755), os.MkdirAll(filepath.Join(at, "sub"), 0o755)))
	fixture.Must(t, os.WriteFile(filepath.Join(records, "out.log"), []byte("hello\n"), 0o644))
	fixture.Must(t, os.WriteFile(filepath.Join(at, "sub", "model"), []byte("0123456789"), 0o644))
	fixture.Must(t, os.Symlink("/etc/passwd", filepath.Join(at, "link")))
	a, err := archive.New(archive.Options{
		Classifier: saves.Classifier{},
		Dir:        filepath.Join(dir, "archive"), RunsDir: filepath.Join(dir, "runs"), Self: "a", Logger: fixture.Quiet(),
		Records: func(token string) string { return filepath.Join(dir, "attempts", token) },
	})
	fixture.Must(t, err)
	t.Cleanup(func() { fixture.Must(t, a.Close()) })
	return a, run
}

// Files of an earlier run are copied into a new run's directory and verified. Their modification
// time marks them as not being results.
func TestFilesOfEarlierRunsAreBrought(t *testing.T) {
	written, run := newWritten(t)
	files := earlierFiles{written}
	a := &fsm.Attempt{Token: run.Token, Experiment: run.Experiment, Number: run.Attempt, Node: run.Node}
	dir := t.TempDir()
	root, err := os.OpenRoot(dir)
	fixture.Must(t, err)
	defer root.Close()
	for from, name := range map[string]string{"sub/model": "checkpoints/init.pt", "sub": "all"} {
		fixture.Must(t, files.Bring(t.Context(), a, from, root, name))
	}
	for _, name := range []string{"checkpoints/init.pt", "all/model"} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil || string(text) != "0123456789" {
			t.Errorf("%s: %q, %v", name, text, err)
		}
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || !info.ModTime().Equal(fsm.CodeTime()) {
			t.Errorf("%s would count as a result: %v", name, err)
		}
	}
	fixture.Must(t, files.Bring(t.Context(), a, ".", root, "whole"))
	if text, err := os.ReadFile(filepath.Join(dir, "whole/sub/model")); err != nil || string(text) != "0123456789" {
		t.Errorf("all files of a run: %q, %v", text, err)
	}
	if err := files.Bring(t.Context(), a, "none", root, "x"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("what is not there: %v", err)
	}
	if err := os.Symlink("/tmp", filepath.Join(dir, "out")); err != nil {
		t.Fatal(err)
	}
	if err := files.Bring(t.Context(), a, "sub/model", root, "out/x"); err == nil {
		t.Error("a link led out of the run directory")
	}
}
