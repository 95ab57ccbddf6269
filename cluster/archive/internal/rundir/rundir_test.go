//go:build full

package rundir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A job may give a second name to a file that it may not read, and cvlab may be able to read it.
// Its own second names are its own.
func TestHardLinksToOthersFiles(t *testing.T) {
	needs.Root(t)
	all := t.TempDir()
	job := 12345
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
	d, err := Open(all, runs.Ref{Experiment: 7, Attempt: 1})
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

// The token of a run's program is for that program only: it is neither listed, nor read, nor
// copied.
func TestTheTokenOfARunStaysWithIt(t *testing.T) {
	all := t.TempDir()
	dir := filepath.Join(all, "7", "1")
	if err := errors.Join(os.MkdirAll(filepath.Join(dir, "sub"), 0o755), os.WriteFile(filepath.Join(dir, runs.TokenFile), []byte("secret"), 0o600),
		os.WriteFile(filepath.Join(dir, "result"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	d, err := Open(all, runs.Ref{Experiment: 7, Attempt: 1})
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
	w := Walker{Dir: d, Batch: 10, Looks: 100, Visit: func(name string, _ fs.FileInfo, why error) error {
		seen = append(seen, name)
		return why
	}}
	if err := w.Walk(t.Context(), ".", nil, MaxDepth); err != nil || len(seen) != 1 || seen[0] != "result" {
		t.Errorf("the walk finds %q, %v; want the result alone", seen, err)
	}
}

// What a job removes or replaces while it is read was whole; what it writes to was not.
func TestRemovedWhileRead(t *testing.T) {
	name := filepath.Join(t.TempDir(), "last.pt")
	stamp := func(f *os.File) Stamp {
		info, err := f.Stat()
		if err != nil {
			t.Fatal(err)
		}
		return StampOf(info)
	}
	for what, c := range map[string]struct {
		do    func() error
		whole bool
	}{
		"removed":  {func() error { return os.Remove(name) }, true},
		"replaced": {func() error { return os.Rename(name+".new", name) }, true},
		"written":  {func() error { return os.WriteFile(name, []byte("other"), 0o600) }, false},
	} {
		for _, n := range []string{name, name + ".new"} {
			if err := os.WriteFile(n, []byte("weights"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		was := stamp(f)
		if err := c.do(); err != nil {
			t.Fatal(err)
		}
		info, err := f.Stat()
		if err != nil || was.Holds(StampOf(info)) != c.whole {
			t.Errorf("%s: whole is %v, want %v; %v", what, !c.whole, c.whole, err)
		}
		f.Close()
	}
}

func TestLargeCollectionsGiveWayAtTheLimit(t *testing.T) {
	dir := t.TempDir()
	results := []string{"data/0/last.pt", "out/checkpoint-5/model.pt", "out/checkpoint-5/trainer_state.json", "z.log"}
	names := slices.Clone(results)
	for i := range 300 {
		names = append(names, fmt.Sprintf("data/%d/label.txt", i), fmt.Sprintf("features/%d.pt", i))
	}
	for _, name := range names {
		name = filepath.Join(dir, "run", name)
		must(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, nil, 0o644)))
	}
	d, err := OpenBelow(dir, "run")
	must(t, err)
	defer d.Close()
	found, err := walk(t.Context(), d, 100, nil, nil, nil)
	must(t, err)
	if len(found.Files) != 100 || len(found.Skipped) != maxOmitted || len(found.Omitted) != 1 || !strings.Contains(found.Omitted[0], "more than 100 files") {
		t.Errorf("%d files, %d skipped, omitted %q", len(found.Files), len(found.Skipped), found.Omitted)
	}
	for _, name := range results {
		if _, listed := found.File(name); !listed {
			t.Errorf("%s gave way", name)
		}
	}
}
