package trees

import (
	"cmp"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// link decides whether a symbolic link stays a link or is replaced by its target's content.
// DESIGN.md has the rules as a table.
func (w *walker) link(in place, name, path string, st *unix.Stat_t) error {
	text, err := readlinkAt(in.fd, name)
	if errors.Is(err, unix.EINVAL) { // no longer a link
		err = unix.ENOENT
	}
	if err != nil {
		return w.failed(path, err)
	}
	keep := func(target string, why Reason) error {
		if why != "" {
			w.omit(path, why)
		}
		f := found{path: path, typ: typeLink, target: target}
		if target != text || in.detached {
			f.flags = replaced
		}
		return w.add(&f, st)
	}
	// A link that was broken stays a link when its target is added.
	if v := w.version; v != nil && v.next.path == path && v.next.target == text {
		return keep(text, "")
	}
	// A link on the way to an included path must become a directory.
	wanted := w.header.selects(path)
	environment := w.header.Kind == Environment && wanted
	if environment && !in.followed && (slices.Contains(w.header.Include, path) || w.pointsInside(in, text)) {
		return keep(text, "")
	}
	if environment && !in.followed && isInterpreter(path) {
		return keep(text, ExternalLink)
	}

	to, err := w.guard.resolve(in.fd, name)
	if wanted && (errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP)) {
		return keep(text, BrokenLink)
	} else if err != nil {
		return &Error{Err: ErrUnreadable, Path: join(w.dir, path), Cause: err}
	}
	defer closeFD(to.fd)
	rel, inside := subpath.Rel(to.path, w.root.path)
	switch {
	case to.refused != "" && !wanted:
		return &Error{Err: ErrForbidden, Path: join(w.dir, path)}
	case to.refused != "":
		w.omit(path, to.refused)
	case wanted && inside && w.header.selects(rel):
		target, err := filepath.Rel(cmp.Or(in.path, "."), cmp.Or(rel, "."))
		if err != nil {
			return w.failed(path, err)
		}
		return keep(target, "")
	case w.header.isDirectory() && wanted && !inside && localdata.Shared(to.path):
		return keep(to.path, ExternalLink)
	case environment && isSystemPath(to.path):
		if in.followed {
			text = to.path
		}
		return keep(text, ExternalLink)
	case isRegular(&to.stat):
		return w.file(in, name, path, to.path, &to.stat)
	case within(w.root.path, to.path) || within(in.real, to.path):
		w.omit(path, LinkLoop)
	default:
		return w.directory(place{to.fd, idOf(&to.stat), path, to.path, true, in.detached}, &to.stat, true)
	}
	return nil
}

// pointsInside reports whether the text of a link names a path in the tree.
func (w *walker) pointsInside(in place, text string) bool {
	if filepath.Clean(text) != text {
		return false // the meaning of a/.. depends on whether a is a link
	}
	if !filepath.IsAbs(text) {
		text = filepath.Join(in.real, text)
	}
	rel, inside := subpath.Rel(text, w.root.path)
	return inside && w.header.selects(rel)
}

// isInterpreter reports whether path is a venv's link to its base interpreter. Python finds its
// standard library through that link, so a copy of the file would not work.
func isInterpreter(path string) bool {
	dir, name := split(path)
	return filepath.Base(dir) == "bin" && (strings.HasPrefix(name, "python") || strings.HasPrefix(name, "pypy"))
}

// isSystemPath reports whether path belongs to the machine, like the GPU driver's libraries.
func isSystemPath(path string) bool {
	return slices.ContainsFunc([]string{"/usr", "/lib", "/lib64", "/etc", "/bin", "/sbin"},
		func(dir string) bool { return within(path, dir) })
}
