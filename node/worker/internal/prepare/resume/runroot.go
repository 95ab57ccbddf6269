package resume

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// runRoot is an open run directory, in which a job may have put anything. The methods that it
// defines take paths in the form of runs.EscapePath.
type runRoot struct {
	*os.Root
	dirs map[string]bool // paths that are known to be directories, with no link on the way
}

func openRun(dir string) (runRoot, error) {
	root, err := os.OpenRoot(dir + layout.OnlyDir)
	return runRoot{root, map[string]bool{".": true}}, err
}

// Lstat is like the method of os.Root.
func (r runRoot) Lstat(name string) (fs.FileInfo, error) {
	return r.Root.Lstat(runs.UnescapePath(name))
}

// RemoveAll is like the method of os.Root.
func (r runRoot) RemoveAll(name string) error { return r.Root.RemoveAll(runs.UnescapePath(name)) }

// readlink returns the target of a symbolic link, or "" for anything else.
func (r runRoot) readlink(name string) (target string) {
	if _, err := r.entry(name); err == nil {
		target, _ = r.Readlink(runs.UnescapePath(name))
	}
	return runs.EscapePath(target)
}

// walk is like fs.WalkDir.
func (r runRoot) walk(dir string, visit fs.WalkDirFunc) error {
	return fs.WalkDir(layout.AnyNames{Root: r.Root}, runs.UnescapePath(dir), func(name string, d fs.DirEntry, err error) error {
		return visit(runs.EscapePath(name), d, err)
	})
}

// entry is like Lstat, but a path that leads through a link or a file does not exist.
func (r runRoot) entry(name string) (fs.FileInfo, error) {
	if !filepath.IsLocal(name) || len(name) > unix.PathMax {
		return nil, fs.ErrInvalid
	}
	if dir := path.Dir(name); !r.dirs[dir] {
		if info, err := r.entry(dir); err != nil || !info.IsDir() {
			return nil, cmp.Or(err, fs.ErrNotExist)
		}
		r.dirs[dir] = true
	}
	return r.Lstat(name)
}

// mayExist reports false only for a path that is known to be absent.
func (r runRoot) mayExist(name string) bool {
	_, err := r.entry(name)
	return !errors.Is(err, fs.ErrNotExist)
}

// prune removes a file or an empty directory, and then the parents that this leaves empty. It stops
// at the paths in keep, and reports whether name itself was removed.
func (r runRoot) prune(name string, keep map[string]bool) (removed bool) {
	for ; name != "." && !keep[name] && r.Remove(runs.UnescapePath(name)) == nil; name = path.Dir(name) {
		removed = true
	}
	return removed
}

// readInputs parses a file. It returns nil if the file is missing or damaged.
func (r runRoot) readInputs(name string, parse func(io.Reader) (*runs.Inputs, error)) *runs.Inputs {
	f, err := r.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	in, _ := parse(f) // nil after an error
	return in
}

// writeInputs replaces the manifest atomically. It gets the owner of the directory.
func (r runRoot) writeInputs(in *runs.Inputs) error {
	const temp = runs.InputsFile + ".tmp"
	dir, err := r.Stat(".")
	if err = errors.Join(err, r.RemoveAll(temp)); err != nil {
		return err
	}
	f, err := r.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	owner := dir.Sys().(*syscall.Stat_t)
	_ = f.Chown(int(owner.Uid), int(owner.Gid)) // only root needs to, and others may not
	if err := errors.Join(in.Write(f), f.Close()); err != nil {
		return errors.Join(err, r.Remove(temp))
	}
	return r.Rename(temp, runs.InputsFile)
}

func isLink(info fs.FileInfo) bool { return info.Mode()&fs.ModeSymlink != 0 }
