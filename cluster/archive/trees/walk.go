package trees

import (
	"context"
	"errors"
	"iter"
	"slices"

	"golang.org/x/sys/unix"
)

const (
	maxOmissions = 100    // the length of Result.Omitted
	maxWithheld  = 10_000 // the length of Lease.Withheld
)

// found is an entry of a source, whose digests may still be missing.
type found struct {
	entry
	stamp    stamp
	dev      uint64
	unhashed bool
	vanished bool // a cache file that changed before it was hashed
}

// walker lists a source in manifest order. It runs on one thread, with the owner's permissions, and
// descends through descriptors, so that it follows only the links that it has judged.
type walker struct {
	ctx    context.Context
	header *Header
	dir    string // the source, as the caller named it
	root   *resolved
	guard  guard
	known  *recall
	emit   func(*found) error

	ancestors    []fileID
	buf          []byte
	omitted      []Omission
	omittedCount int
	withheld     []string
}

// place is a directory that the walker is in.
type place struct {
	fd       int
	id       fileID
	path     string // in the tree
	real     string // absolute, without links
	followed bool   // a link was followed on the way here
}

func (w *walker) run() error {
	w.buf = make([]byte, direntBuffer)
	return w.walk(place{fd: w.root.fd, id: idOf(&w.root.stat), real: w.root.path})
}

func (w *walker) omit(path string, why Reason) {
	if w.omittedCount++; len(w.omitted) < maxOmissions {
		w.omitted = append(w.omitted, Omission{path, why})
	}
}

func (w *walker) failed(path string, err error) error { return readError(join(w.dir, path), err) }

// names returns the names to visit in a directory. One that only leads to included paths is not
// listed.
func (w *walker) names(in place) (iter.Seq[string], error) {
	if !w.header.selects(in.path) {
		return slices.Values(w.header.includedIn(in.path)), nil
	}
	fd, err := openAt(in.fd, ".", listFlags, 0)
	if err != nil {
		return nil, err
	}
	defer closeFD(fd)
	list, err := sortedNames(fd, w.buf)
	return list.all, err
}

func (w *walker) walk(in place) error {
	names, err := w.names(in)
	if _, name := split(in.path); name == "lost+found" && errors.Is(err, unix.EACCES) {
		w.omit(in.path, Special) // every ext4 disk has one
		return nil
	} else if err != nil {
		return w.failed(in.path, err)
	}
	w.ancestors = append(w.ancestors, in.id)
	defer func() { w.ancestors = w.ancestors[:len(w.ancestors)-1] }()
	for name := range names {
		path := join(in.path, name)
		if _, excluded := slices.BinarySearch(w.header.Exclude, path); excluded && len(w.header.includedIn(path)) == 0 {
			continue
		}
		// Python writes its caches while the environment is in use.
		if err := w.visit(in, name, path); err != nil && (!w.header.isCache(path) || !isSourceError(err)) {
			return err
		}
	}
	return nil
}

func isSourceError(err error) bool {
	return errors.Is(err, ErrChanged) || errors.Is(err, ErrUnreadable)
}

func (w *walker) visit(in place, name, path string) error {
	if err := w.ctx.Err(); err != nil {
		return err
	}
	if len(path) > maxPath || len(name) > maxName {
		return w.failed(path, unix.ENAMETOOLONG)
	}
	if in.id == w.guard.data && name != sharedDir {
		return &Error{Err: ErrForbidden, Path: join(w.dir, path)}
	}
	var st unix.Stat_t
	if err := lstatAt(in.fd, name, &st); err != nil {
		if !w.header.selects(in.path) { // the caller named it
			return &Error{Err: ErrUnreadable, Path: join(w.dir, path), Cause: err}
		}
		return w.failed(path, err)
	}
	switch {
	case isRegular(&st):
		return w.file(in, name, path, "", &st)
	case isLink(&st):
		return w.link(in, name, path)
	case !isDir(&st):
		w.omit(path, Special)
		return nil
	}
	fd, err := openAt(in.fd, name, pathFlags|unix.O_NOFOLLOW, 0)
	if err != nil {
		return w.failed(path, err)
	}
	defer closeFD(fd)
	if err := fstat(fd, &st); err != nil {
		return w.failed(path, err)
	}
	if st.Dev != in.id.dev && isKernelFS(fd) {
		w.omit(path, Special)
		return nil
	}
	return w.directory(place{fd, idOf(&st), path, join(in.real, name), in.followed}, &st)
}

func (w *walker) directory(dir place, st *unix.Stat_t) error {
	switch {
	case dir.id == w.guard.cache || dir.id == w.guard.data && w.header.selects(dir.path):
		if len(w.header.includedIn(dir.path)) > 0 {
			return &Error{Err: ErrForbidden, Path: join(w.dir, dir.path)}
		}
		w.omit(dir.path, NodeData)
		return nil
	case slices.Contains(w.ancestors, dir.id):
		w.omit(dir.path, LinkLoop)
		return nil
	}
	if err := w.emit(&found{entry: entry{path: dir.path, typ: typeDir, mtime: st.Mtim.Nano()}}); err != nil {
		return err
	}
	return w.walk(dir)
}

// file adds a regular file. If name is a link that is followed, target is the file's real path.
func (w *walker) file(in place, name, path, target string, st *unix.Stat_t) error {
	if st.Size > maxFileSize {
		return &Error{Err: ErrTooLarge, Path: join(w.dir, path), Cause: errors.New("a file can have at most 4 TiB")}
	}
	f := found{entry: entry{path: path, typ: typeFile, size: st.Size, mtime: st.Mtim.Nano()}, stamp: stampOf(st), dev: st.Dev}
	if st.Mode&0o111 != 0 {
		f.typ = typeExecutable
	}
	// A file in the stat cache has passed the check for credentials.
	if !w.known.fill(&f.entry, f.stamp) {
		var readErr error
		read := func() (text []byte) {
			text, readErr = readSmall(in.fd, name, st)
			return text
		}
		if isCredential(w.header.Kind, join(in.real, name), st.Size, read) ||
			target != "" && isCredential(w.header.Kind, target, st.Size, read) {
			return w.withhold(path, target == "" && !in.followed)
		}
		if readErr != nil {
			return w.failed(path, readErr)
		}
		f.unhashed = f.size > 0
	}
	return w.emit(&f)
}

// withhold omits a credential file. stored is whether it lies in the source rather than behind a
// link.
func (w *walker) withhold(path string, stored bool) error {
	if len(w.withheld) == maxWithheld {
		return &Error{Err: ErrTooLarge, Path: join(w.dir, path), Cause: errors.New("it has more than 10,000 credential files; move them elsewhere")}
	}
	if stored {
		w.withheld = append(w.withheld, path)
	}
	w.omit(path, Credential)
	return nil
}

// readSmall returns the content of the file that want describes.
func readSmall(dir int, name string, want *unix.Stat_t) ([]byte, error) {
	fd, err := openAt(dir, name, readFlags, 0)
	if err != nil {
		return nil, err
	}
	defer closeFD(fd)
	var st unix.Stat_t
	if err := fstat(fd, &st); err != nil {
		return nil, err
	}
	if idOf(&st) != idOf(want) {
		return nil, unix.ENOENT
	}
	text := make([]byte, want.Size)
	return text, readFull(fd, text, 0)
}
