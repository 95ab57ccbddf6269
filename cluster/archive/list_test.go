//go:build full

package archive

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

// aRun is a run directory with files, on a machine of which nothing else is needed.
type aRun struct {
	*Archive
	o   Options
	run runs.Ref
	dir string
}

func openArchive(t testing.TB, o Options) *Archive {
	t.Helper()
	a, err := New(o)
	must(t, err)
	t.Cleanup(func() { must(t, a.Close()) })
	return a
}

func newRun(t testing.TB, files ...string) aRun {
	t.Helper()
	r := aRun{run: runs.Ref{Token: fsm.Token{RecoveryEpoch: 1, Index: 9}, Experiment: 7, Attempt: 2, Node: "a"}}
	top := t.TempDir()
	r.o = (&machine{id: "a", dir: top}).options()
	r.Archive = openArchive(t, r.o)
	r.dir = filepath.Join(r.o.RunsDir, dirOf(r.run))
	must(t, os.MkdirAll(r.dir, 0o755))
	for _, f := range files {
		r.write(t, f, f)
	}
	return r
}

func (r aRun) write(t testing.TB, name, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(filepath.Join(r.dir, name)), 0o755))
	must(t, os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o644))
}

// pages reads all pages of a run.
func (r aRun) pages(t *testing.T, limit int) (paths []string, omitted, count int) {
	t.Helper()
	for next := ""; ; {
		p, err := r.catalog.Files.Page(t.Context(), r.run, next, limit)
		must(t, err)
		if len(p.Files) > limit {
			t.Fatalf("a page of %d files, the limit is %d", len(p.Files), limit)
		}
		for _, f := range p.Files {
			paths = append(paths, f.Path)
		}
		omitted += p.Omitted
		if count++; p.Next == "" || count > 10_000 {
			return paths, omitted, count
		}
		next = p.Next
	}
}

// However a run's files are cut into pages, each is there once, and nothing that is no file is followed.
func TestPagesHoldEveryFileOnce(t *testing.T) {
	needs.Slow(t)
	var files []string
	for i := range 300 {
		files = append(files, fmt.Sprintf("many/%04d", i))
	}
	files = append(files, "a", "a-b/c", "a/b", "z/y/x/w", "z/y/x/v", "한글/모델.pt", "white space.txt", "back\\slash")
	files = slices.DeleteFunc(files, func(f string) bool { return f == "a" }) // it is a directory
	run := newRun(t, files...)
	dir := run.dir
	must(t, os.Symlink("/etc/passwd", filepath.Join(dir, "a", "link")))
	must(t, os.Symlink("/etc", filepath.Join(dir, "etc")))
	must(t, syscall.Mkfifo(filepath.Join(dir, "z", "pipe"), 0o644))
	for _, name := range []string{"\xff", "\xff\xfe", "z/\xfd/x", `..\up`} {
		run.write(t, name, runs.EscapePath(name))
		files = append(files, runs.EscapePath(name))
	}
	final, err := run.service.Archiver.Finalize(t.Context(), run.run)
	must(t, err)
	keeper := newMachine(t, "b")
	pins := keeper.store.Pin()
	defer pins.Release()
	for _, text := range files {
		_, err := keeper.store.Write(t.Context(), strings.NewReader(text), pins)
		must(t, err)
	}
	must(t, keeper.catalog.Put(final))
	for _, limit := range []int{1, 2, 7, 299, 10_000} {
		got, omitted, count := run.pages(t, limit)
		want := slices.Clone(files)
		slices.SortFunc(want, func(a, b string) int { return slices.Compare(strings.Split(a, "/"), strings.Split(b, "/")) })
		if !slices.Equal(got, want) {
			t.Errorf("pages of %d: %d files, want %d: %q", limit, len(got), len(want), got)
		}
		if omitted != 3 {
			t.Errorf("pages of %d: %d passed over, want 3", limit, omitted)
		}
		for next, at := "", 0; ; { // a copy, of which all is known at once, has the same pages
			p, err := keeper.List(t.Context(), run.run, next, limit)
			must(t, err)
			for _, f := range p.Files {
				if at >= len(got) || f.Path != got[at] {
					t.Fatalf("pages of %d of a copy: file %d is %s", limit, at, f.Path)
				}
				at++
			}
			if next = p.Next; next == "" {
				if at != len(got) {
					t.Errorf("pages of %d of a copy: %d files", limit, at)
				}
				break
			}
		}
		if limit == 10_000 && count != 1 {
			t.Errorf("everything fits one page, there were %d", count)
		}
	}
}

// A page of a directory with very many names is a page, and says that more follow.
func TestManyTinyFilesAreCutIntoPages(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	run := newRun(t)
	dir := run.dir
	const count = 30_000
	for i := range count {
		must(t, syscall.Mknod(filepath.Join(dir, fmt.Sprintf("%06d", (i*7919)%count)), syscall.S_IFREG|0o644, 0))
	}
	first, err := run.catalog.Files.Page(t.Context(), run.run, "", 100)
	must(t, err)
	if len(first.Files) != 100 || first.Next == "" || first.Files[99].Path != "000099" {
		t.Errorf("the first page has %d files, next %q", len(first.Files), first.Next)
	}
	if all, _, n := run.pages(t, rundir.MaxPage); len(all) != count || n != 3 {
		t.Errorf("%d files on %d pages, want %d on 3", len(all), n, count)
	}
}

func TestPageRefusesWhatIsNoCursor(t *testing.T) {
	run := newRun(t, "a")
	if _, err := run.catalog.Files.Page(t.Context(), run.run, "../..", 10); err == nil {
		t.Error("a path was taken for a cursor")
	}
	p, err := run.catalog.Files.Page(t.Context(), run.run, "Li4vLi4", 10) // ../..
	if err != nil || len(p.Files) != 1 || p.Files[0].Path != "a" {
		t.Errorf("a cursor that points outside: %v, %v", p, err)
	}
}

// Whatever a job puts in the place of its file while it is read, nobody gets to see another file.
func TestSwappedFilesAreNeverFollowed(t *testing.T) {
	r := newRun(t, "model", "sub/model")
	dir := r.dir
	run, err := OpenRunDir(r.o.RunsDir, r.run)
	must(t, err)
	defer run.Close()
	secret := filepath.Join(t.TempDir(), "secret")
	must(t, os.MkdirAll(secret, 0o700))
	must(t, os.WriteFile(filepath.Join(secret, "model"), []byte("SECRET"), 0o600))
	ctx, stop := context.WithCancel(t.Context())
	var swapping sync.WaitGroup
	swapping.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			name := filepath.Join(dir, "model")
			_ = os.Remove(name)
			switch i % 4 {
			case 0:
				_ = os.Symlink(filepath.Join(secret, "model"), name)
			case 1:
				_ = syscall.Mkfifo(name, 0o644)
			default:
				_ = os.WriteFile(name, []byte("model"), 0o644)
			}
			sub := filepath.Join(dir, "sub")
			_ = os.Rename(sub, sub+"2")
			_ = os.Symlink(secret, sub)
			_ = os.Remove(sub)
			_ = os.Rename(sub+"2", sub)
		}
	})
	read := 0
	for range 10_000 {
		for _, name := range []string{"model", "sub/model"} {
			f, _, err := run.Open(name)
			if err != nil {
				continue
			}
			text, _ := io.ReadAll(f)
			f.Close()
			if read++; strings.Contains(string(text), "SECRET") {
				t.Fatalf("%s gave another file's content", name)
			}
		}
	}
	stop()
	swapping.Wait()
	if read == 0 {
		t.Error("nothing could be read in between: the test proves nothing")
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Whatever is taken for a cursor, a page holds files of the run, in order, and each page goes on after the one before.
func FuzzPageCursor(f *testing.F) {
	for _, s := range []string{"", "YQ", "Li4vLi4", "!", "Yi9j", "Lw"} {
		f.Add(s, 1)
	}
	run := newRun(f, "a", "b/c", "b-d")
	f.Fuzz(func(t *testing.T, cursor string, limit int) {
		seen := 0
		for pages := 0; ; pages++ {
			p, err := run.catalog.Files.Page(t.Context(), run.run, cursor, min(max(limit, 1), rundir.MaxPage))
			if err != nil {
				return
			}
			if seen += len(p.Files); seen > 3 || pages > 3 {
				t.Fatalf("%d files on %d pages from %q on", seen, pages, cursor)
			}
			if cursor = p.Next; cursor == "" {
				return
			}
		}
	})
}
