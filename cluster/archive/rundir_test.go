package archive

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/needs"
)

// A job may give a second name to a file that it may not read, and cvlab may be able to read it. Its own second names are its own.
func TestHardLinksToOthersFiles(t *testing.T) {
	needs.Root(t)
	all, job := t.TempDir(), 12345
	dir := filepath.Join(all, "7", "1")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{filepath.Join(all, "secret"), filepath.Join(dir, "own")} {
		if err := os.WriteFile(name, []byte(filepath.Base(name)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	err := errors.Join(os.Link(filepath.Join(all, "secret"), filepath.Join(dir, "model")), os.Link(filepath.Join(dir, "own"), filepath.Join(dir, "again")),
		os.Chown(dir, job, job), os.Chown(filepath.Join(dir, "own"), job, job))
	if err != nil {
		t.Fatal(err)
	}
	d, err := OpenRunDir(all, runs.Ref{Experiment: 7, Attempt: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if _, _, err := d.Open("model"); !errors.Is(err, runs.ErrNotRegular) {
		t.Errorf("somebody else's file was opened: %v", err)
	}
	f, _, err := d.Open("again")
	if err != nil {
		t.Fatalf("the job's own second name: %v", err)
	}
	f.Close()
}

// The token of a run's program is for that program only: it is neither listed, nor read, nor copied.
func TestTheTokenOfARunStaysWithIt(t *testing.T) {
	all := t.TempDir()
	dir := filepath.Join(all, "7", "1")
	if err := errors.Join(os.MkdirAll(filepath.Join(dir, "sub"), 0o755), os.WriteFile(filepath.Join(dir, runs.TokenFile), []byte("secret"), 0o600),
		os.WriteFile(filepath.Join(dir, "result"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	d, err := OpenRunDir(all, runs.Ref{Experiment: 7, Attempt: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	for _, name := range []string{runs.TokenFile, "./" + runs.TokenFile, "sub/../" + runs.TokenFile} {
		if f, _, err := d.Open(name); err == nil {
			f.Close()
			t.Errorf("%s can be read", name)
		}
	}
	var seen []string
	w := walker{dir: d, batch: 10, looks: 100, visit: func(name string, _ fs.FileInfo, why error) error {
		seen = append(seen, name)
		return why
	}}
	if err := w.walk(t.Context(), ".", nil, maxDepth); err != nil || len(seen) != 1 || seen[0] != "result" {
		t.Errorf("the walk finds %q, %v; want the result alone", seen, err)
	}
}
