//go:build full

package trees

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

func TestMain(m *testing.M) {
	if powerloss.Serve() {
		return
	}
	os.Exit(m.Run())
}

var (
	pets = Header{Owner: "ana", Kind: Dataset, Lineage: "pets"}
	venv = Header{Owner: "ana", Kind: Environment, Lineage: "venv"}
)

func must(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func equal[T any](t testing.TB, what string, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("%s (-want +got):\n%s", what, diff)
	}
}

// fails checks that err is an error of this package that names a path with the given suffix.
func fails(t testing.TB, err, want error, path string) {
	t.Helper()
	var e *Error
	if !errors.Is(err, want) || (path != "" && (!errors.As(err, &e) || !strings.HasSuffix(e.Path, path))) {
		t.Fatalf("got the error %v, want %v for %q", err, want, path)
	}
}

// newDir is like t.TempDir, but other accounts can enter it, and it may hold read-only directories.
func newDir(t testing.TB) string {
	dir, err := os.MkdirTemp("", "trees")
	must(t, err, os.Chmod(dir, 0o755))
	t.Cleanup(func() { must(t, removeAll(unix.AT_FDCWD, dir)) })
	dir, err = filepath.EvalSymlinks(dir)
	must(t, err)
	return dir
}

func openCache(t testing.TB, cfg Config) *Cache {
	t.Helper()
	if cfg.DataDir == "" {
		cfg.DataDir = newDir(t)
	}
	c, err := Open(cfg)
	must(t, err)
	return c
}

// files describes a directory. A path that ends in a slash is a directory. Content that starts with
// "-> " is a link, and with "#!" an executable.
type files map[string]string

func (all files) writeTo(t testing.TB, dir string) string {
	t.Helper()
	for name, content := range all {
		path := filepath.Join(dir, name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o755))
		target, link := strings.CutPrefix(content, "-> ")
		switch {
		case strings.HasSuffix(name, "/"):
			must(t, os.MkdirAll(path, 0o755))
		case link:
			must(t, os.Symlink(target, path))
		case strings.HasPrefix(content, "#!"):
			must(t, os.WriteFile(path, []byte(content), 0o755))
		default:
			must(t, os.WriteFile(path, []byte(content), 0o644))
		}
	}
	return dir
}

func (all files) create(t testing.TB) string { return all.writeTo(t, newDir(t)) }

// list describes a directory as files does. It omits directories that have entries, and
// abbreviates long content.
func list(dir string) (files, error) {
	all := files{}
	return all, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || path == dir {
			return err
		}
		name := path[len(dir)+1:]
		delete(all, filepath.Dir(name)+"/")
		switch {
		case e.IsDir():
			all[name+"/"] = ""
		case e.Type() == fs.ModeSymlink:
			all[name], err = os.Readlink(path)
			all[name] = "-> " + all[name]
		default:
			var data []byte
			if data, err = os.ReadFile(path); len(data) > 1000 {
				data = []byte(store.Sum(data).String())
			}
			all[name] = string(data)
		}
		return err
	})
}

func read(t testing.TB, dir string) files {
	t.Helper()
	all, err := list(dir)
	must(t, err)
	return all
}

func statOf(t testing.TB, dir, name string) *unix.Stat_t {
	t.Helper()
	var st unix.Stat_t
	must(t, unix.Lstat(filepath.Join(dir, name), &st))
	return &st
}

func noise(seed byte, n int) string {
	data := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data)
	return string(data)
}

func images(n int) files {
	all := files{}
	for i := range n {
		all[fmt.Sprintf("class%d/%d.jpg", i%3, i)] = fmt.Sprintf("image %06d", i)
	}
	return all
}

// settle waits until a write to the files that exist now would change their times.
func settle(t testing.TB) {
	t.Helper()
	for st := statOf(t, newDir(t), "."); !settled(st, time.Now()); {
		time.Sleep(time.Millisecond)
	}
}

func scan(t testing.TB, c *Cache, dir string, h Header) Result {
	t.Helper()
	r, err := c.Scan(t.Context(), dir, h, nil)
	must(t, err)
	return r
}

func snapshot(t testing.TB, c *Cache, dir string, h Header) Result {
	t.Helper()
	r, err := c.Snapshot(t.Context(), dir, h, nil)
	must(t, err)
	return r
}

func dirOf(t testing.TB, c *Cache, id ID) string {
	t.Helper()
	lease, err := c.Use(id)
	must(t, err)
	defer lease.Release()
	return lease.Dir
}

func addManifest(t testing.TB, from, to *Cache, id ID) {
	t.Helper()
	manifest, err := from.Manifest(id)
	must(t, err)
	defer manifest.Close()
	_, err = to.AddManifest(id, manifest)
	must(t, err)
}

func newReader(t testing.TB, c *Cache, id ID) *Reader {
	t.Helper()
	r, err := c.NewReader(t.Context(), id)
	must(t, err)
	t.Cleanup(func() { must(t, r.Close()) })
	return r
}

func receive(t testing.TB, from, to *Cache, id ID) *Incoming {
	t.Helper()
	addManifest(t, from, to, id)
	in, err := to.Receive(t.Context(), id)
	must(t, err)
	t.Cleanup(func() { must(t, in.Close()) })
	return in
}

// send copies pieces, and returns their size.
func send(t testing.TB, from *Cache, in *Incoming, wants []Want) (sent int) {
	t.Helper()
	r, err := from.NewReader(t.Context(), in.tree.ID)
	must(t, err)
	defer r.Close()
	var data []byte
	for _, w := range wants {
		data, err = r.ReadPiece(t.Context(), w, data[:0])
		must(t, err)
		equal(t, "size of the piece", len(data), w.Bytes)
		must(t, in.WritePiece(w, data))
		sent += len(data)
	}
	return sent
}

// transfer copies a tree, and returns the bytes that had to be sent.
func transfer(t testing.TB, from, to *Cache, id ID) int {
	t.Helper()
	in := receive(t, from, to, id)
	sent := send(t, from, in, in.Missing())
	must(t, in.Commit(t.Context()), in.Close())
	return sent
}
