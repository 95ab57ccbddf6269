package envtree

import (
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
)

// root is a directory in which absolute paths and symlinks are resolved as if it were /. The empty
// root is the machine's own. os.Root cannot do this, since it rejects absolute symlinks.
type root string

// maxLinks is Linux's limit of symlinks in one path.
const maxLinks = 40

// resolve returns the path without symlinks that name leads to. It calls visit, which may be nil,
// for each symlink on the way.
func (r root) resolve(name string, visit func(link string)) (string, error) {
	at := "/"
	rest := strings.Split(name, "/")
	for links := 0; len(rest) > 0; {
		next := path.Join(at, rest[0])
		rest = rest[1:]
		if next == at {
			continue
		}
		info, err := os.Lstat(string(r) + next)
		if err != nil {
			return "", err
		}
		if info.Mode()&fs.ModeSymlink == 0 {
			at = next
			continue
		}
		links++
		if links > maxLinks {
			return "", &fs.PathError{Op: "resolve", Path: name, Err: syscall.ELOOP}
		}
		target, err := os.Readlink(string(r) + next)
		if err != nil {
			return "", err
		}
		if visit != nil {
			visit(next)
		}
		if path.IsAbs(target) {
			at = "/"
		}
		rest = append(strings.Split(target, "/"), rest...)
	}
	return at, nil
}

func (r root) stat(name string) (fs.FileInfo, error) {
	real, err := r.resolve(name, nil)
	if err != nil {
		return nil, err
	}
	return os.Lstat(string(r) + real)
}

func (r root) exists(name string) bool {
	_, err := r.resolve(name, nil)
	return err == nil
}

func (r root) isDir(name string) bool {
	info, err := r.stat(name)
	return err == nil && info.IsDir()
}

func (r root) isFile(name string) bool {
	info, err := r.stat(name)
	return err == nil && info.Mode().IsRegular()
}

// open opens a file of the given type. It never opens a device or waits for a pipe.
func (r root) open(name string, kind fs.FileMode) (*os.File, error) {
	real, err := r.resolve(name, nil)
	if err != nil {
		return nil, err
	}
	if info, err := os.Lstat(string(r) + real); err != nil || info.Mode().Type() != kind {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrInvalid}
	}
	return os.OpenFile(string(r)+real, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOFOLLOW, 0)
}

// list returns the sorted names in a directory.
func (r root) list(dir string) ([]string, error) {
	f, err := r.open(dir, fs.ModeDir)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	names, err := f.Readdirnames(-1)
	slices.Sort(names)
	return names, err
}

// glob returns the paths in a directory whose names match a valid pattern.
func (r root) glob(dir, pattern string) []string {
	names, _ := r.list(dir) // a missing directory has no matches
	var found []string
	for _, name := range names {
		if ok, _ := path.Match(pattern, name); ok {
			found = append(found, path.Join(dir, name))
		}
	}
	return found
}

// head returns up to n bytes of a regular file, or nil if it is unreadable.
func (r root) head(name string, n int64) []byte {
	f, err := r.open(name, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	data, _ := io.ReadAll(io.LimitReader(f, n)) // callers treat a short result as no match
	return data
}

// readlink returns the target of a symlink whose directory has no symlinks, or "".
func (r root) readlink(name string) string {
	target, _ := os.Readlink(string(r) + name) // "" is not a valid target
	return target
}
