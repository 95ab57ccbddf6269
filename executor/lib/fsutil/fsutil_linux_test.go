package fsutil

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// enterTree changes to a directory that has a tree "a" with each type of file, and returns its
// path.
func enterTree(t *testing.T) string {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	t.Chdir(dir)
	err = errors.Join(err, os.MkdirAll("a/dir", 0o755), os.WriteFile("a/dir/file", []byte("abc"), 0o700),
		os.Symlink("dir", "a/link"), os.Symlink("missing", "a/dangling"), syscall.Mkfifo("a/pipe", 0o600))
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestInspection(t *testing.T) {
	top := enterTree(t)
	for name, c := range map[string]struct {
		is       [4]bool
		resolved string
	}{
		"a/link":      {[4]bool{true, true, true, true}, "/a/dir"},
		"a/link/file": {[4]bool{true, true}, "/a/dir/file"},
		"a/dangling":  {[4]bool{true}, "/a/dangling"},
		"a/link/x/y":  {[4]bool{}, "/a/dir/x/y"},
	} {
		if got := [4]bool{Lexists(name), Exists(name), IsDir(name), SameFile(name, "a/dir")}; got != c.is {
			t.Errorf("%s: Lexists, Exists, IsDir and SameFile are %v, want %v", name, got, c.is)
		}
		if got, err := Resolve(name); err != nil || got != top+c.resolved {
			t.Errorf("Resolve(%q) = %q, %v", name, got, err)
		}
	}
}

func TestFailedCopyLeavesNothing(t *testing.T) {
	enterTree(t)
	for _, c := range []struct {
		from, to string
		want     error
	}{
		{"a/dir/file", "a/dangling", fs.ErrExist},
		{"a/dir/file", "a/missing", syscall.ENOSPC},
		{"a/dir", "a/missing", syscall.EISDIR},
		{"none", "a/missing", fs.ErrNotExist},
	} {
		err := CopyFile(c.from, c.to, 0o600, func(*os.File) error { return syscall.ENOSPC })
		if !errors.Is(err, c.want) || Lexists("a/missing") || !Lexists("a/dangling") {
			t.Errorf("CopyFile(%q, %q) = %v, want %v and no change", c.from, c.to, err, c.want)
		}
	}
}

func TestCopyTree(t *testing.T) {
	enterTree(t)
	err := CopyTree("a", "b", 0o700, func(from, to string, info fs.FileInfo) error {
		return CopyFile(from, to, info.Mode().Perm(), nil)
	})
	if err != nil || Lexists("b/pipe") {
		t.Fatalf("got %v, want a copy without the pipe", err)
	}
	for name, want := range map[string]fs.FileMode{"b/dir": fs.ModeDir | 0o700, "b/dir/file": 0o700, "b/dangling": fs.ModeSymlink | 0o777} {
		if info, err := os.Lstat(name); err != nil || info.Mode() != want {
			t.Errorf("%s: got %v, %v; want the mode %v", name, info, err, want)
		}
	}
	const want = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"
	if digest, size, err := SHA256("b/link/file"); err != nil || digest != want || size != 3 {
		t.Errorf("SHA256 of the copy = %s, %d, %v", digest, size, err)
	}
}
