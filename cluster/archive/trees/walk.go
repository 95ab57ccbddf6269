package trees

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

const (
	maxOmissions = 100    // the length of Result.Omitted
	maxWithheld  = 10_000 // the length of Lease.Withheld
)

// found is an entry of a source, whose digests may still be missing. The root and hidden names
// have no type, and only go into the survey.
type found struct {
	entry
	difference
	stamp    stamp
	id       fileID
	expected store.Digest // in a check, the digest that the version has
	shared   bool         // the file may have other names
	sparse   bool
	unhashed bool
}

// walker lists a source in manifest order. It runs on one thread, with the owner's permissions, and
// descends through descriptors, so that it follows only the links that it has judged.
type walker struct {
	ctx     context.Context
	header  *Header
	dir     string // the source, as the caller named it
	root    *resolved
	guard   guard
	known   [2]*recall         // the stat caches of the directory and of the version
	trust   *trust             // nil unless the source is known to be the manifest's
	mounts  map[[2]string]bool // mount points, by directory and name
	version *version           // if set, only its entries are visited
	before  time.Time          // as in ScanBefore
	emit    func(found) error

	ancestors    []fileID
	buf          []byte
	omitted      []Omission
	omittedCount int
	withheld     []string
	entries      int64
	parts        int
	added        int
	probing      bool // see addition
	trusted      bool // trust has filled in a file
	private      bool // an entry has got that flag
}

// place is a directory that the walker is in.
type place struct {
	fd       int
	id       fileID
	path     string // in the tree
	real     string // absolute, without links
	followed bool   // a link was followed on the way here
	detached bool   // no Part shows the directory, because there are too many
}

func (w *walker) run() error {
	w.buf = make([]byte, direntBuffer)
	root := found{flags: mounted, uid: w.root.stat.Uid}
	root.watch(w.root.path, &w.root.stat)
	w.notePrivate(&root, &w.root.stat)
	if err := w.emit(root); err != nil {
		return err
	}
	if err := w.walk(place{fd: w.root.fd, id: idOf(&w.root.stat), real: w.root.path}); err != nil || w.version == nil {
		return err
	}
	return w.restoreBefore("")
}

// add emits an entry that the source has.
func (w *walker) add(f *found, st *unix.Stat_t) error {
	if w.probing {
		return errAddition
	}
	f.uid = st.Uid
	f.mode = recordedMode(st)
	want := f.entry
	if w.version != nil {
		want = w.version.next
		if f.typ != want.typ || f.size != want.size || f.target != want.target {
			return &Error{Err: ErrChanged, Path: join(w.dir, f.path)}
		}
		f.expected = w.version.take().digest
	}
	if f.typ != typeLink && (st.Mode&0o7777 != want.mode || f.mtime != want.mtime) {
		f.flags |= altered
	}
	w.notePrivate(f, st)
	w.entries++
	return w.emit(*f)
}

// notePrivate flags only the first private entry, so that the survey stays short.
func (w *walker) notePrivate(f *found, st *unix.Stat_t) {
	if !w.private && (st.Mode&unix.S_IROTH == 0 || (isDir(st) && st.Mode&unix.S_IXOTH == 0)) {
		f.flags |= private
		w.private = true
	}
}

// hide emits a name that is not part of the tree.
func (w *walker) hide(in place, path string, why flags) error {
	if in.detached {
		return nil
	}
	return w.emit(found{path: path, flags: hidden | why})
}

// recall sets the digests of a file, and reports whether a stat cache had them.
func (w *walker) recall(e *entry, now stamp) bool {
	return w.known[0].fill(e, now) || w.known[1].fill(e, now)
}

func (w *walker) omit(path string, why Reason) {
	w.omittedCount++
	if len(w.omitted) < maxOmissions {
		w.omitted = append(w.omitted, Omission{path, why})
	}
}

func (w *walker) failed(path string, err error) error { return readError(join(w.dir, path), err) }

// names returns the names to visit in a directory. One that only leads to included paths is not
// listed, unless the view of an original must hide its other entries.
func (w *walker) names(in place) (iter.Seq[string], error) {
	if !w.header.selects(in.path) && !w.header.isDirectory() {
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
	step := w.scan
	if w.version != nil {
		step = w.check
	}
	for name := range names {
		if err := step(in, name, join(in.path, name)); err != nil {
			return err
		}
	}
	return nil
}

// scan adds a name to the tree, or hides it.
func (w *walker) scan(in place, name, path string) error {
	before := w.entries
	// Caches and locks come and go while the source is in use.
	err := w.visit(in, name, path)
	if err != nil && (!w.header.isDisposable(&entry{path: path}) || !isSourceError(err)) {
		return err
	}
	if w.entries == before {
		return w.hide(in, path, 0)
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
	if _, excluded := slices.BinarySearch(w.header.Exclude, path); excluded && len(w.header.includedIn(path)) == 0 {
		return nil
	}
	if w.header.isDirectory() && !w.header.selects(path) && len(w.header.includedIn(path)) == 0 {
		return nil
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
		if errors.Is(err, unix.ENOENT) && w.header.isVolatile(path) { // a lock that was just released
			return nil
		}
		return w.failed(path, err)
	}
	switch {
	case w.isTooNew(in, name, &st):
		return nil
	case isRegular(&st) && (in.detached || w.mounts[[2]string{in.real, name}]):
		return w.file(in, name, path, join(in.real, name), &st)
	case isRegular(&st):
		return w.file(in, name, path, "", &st)
	case isLink(&st):
		return w.link(in, name, path, &st)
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
	mountPoint := st.Dev != in.id.dev || w.mounts[[2]string{in.real, name}]
	return w.directory(place{fd, idOf(&st), path, join(in.real, name), in.followed, in.detached}, &st, mountPoint)
}

// isTooNew reports whether an entry was created after w.before.
func (w *walker) isTooNew(in place, name string, st *unix.Stat_t) bool {
	if w.before.IsZero() || st.Ctim.Nano() < w.before.UnixNano() {
		return false
	}
	var x unix.Statx_t
	err := unix.Statx(in.fd, name, unix.AT_SYMLINK_NOFOLLOW, unix.STATX_BTIME, &x)
	return err == nil && x.Mask&unix.STATX_BTIME != 0 && time.Unix(x.Btime.Sec, int64(x.Btime.Nsec)).After(w.before)
}

// directory adds a directory and its content. It is separate if an overlay of its parent would not
// show it.
func (w *walker) directory(dir place, st *unix.Stat_t, separate bool) error {
	switch {
	case dir.id == w.guard.cache || (dir.id == w.guard.data && w.header.selects(dir.path)):
		if len(w.header.includedIn(dir.path)) > 0 {
			return &Error{Err: ErrForbidden, Path: join(w.dir, dir.path)}
		}
		w.omit(dir.path, NodeData)
		return nil
	case slices.Contains(w.ancestors, dir.id):
		w.omit(dir.path, LinkLoop)
		return nil
	}
	f := found{path: dir.path, typ: typeDir, mtime: st.Mtim.Nano()}
	if dir.detached || (separate && w.parts == maxParts) {
		f.flags = replaced
		dir.detached = true
	} else if separate && !w.probing {
		f.flags = mounted
		w.parts++
	}
	f.watch(dir.real, st)
	if err := w.add(&f, st); err != nil {
		return err
	}
	return w.walk(dir)
}

// file adds a regular file. If an overlay of its directory would not show it, as with a link that
// is followed, target is its real path.
func (w *walker) file(in place, name, path, target string, st *unix.Stat_t) error {
	if st.Size > maxFileSize {
		return &Error{Err: ErrTooLarge, Path: join(w.dir, path), Cause: errors.New("a file can have at most 4 TiB")}
	}
	f := found{path: path, typ: typeFile, size: st.Size, mtime: st.Mtim.Nano(), stamp: stampOf(st), id: idOf(st)}
	f.shared = st.Nlink > 1 || target != ""
	f.sparse = isSparse(st)
	if target != "" {
		f.flags = external
		f.real = target
	} else if w.header.isVolatile(path) {
		f.watch(join(in.real, name), st)
	}
	if st.Mode&0o111 != 0 {
		f.typ = typeExecutable
	}
	// A file in the stat cache or the manifest has passed the check for credentials.
	if w.recall(&f.entry, f.stamp) {
		return w.add(&f, st)
	}
	if w.trust.fill(&f.entry, st) {
		w.trusted = true
	} else {
		var readErr error
		read := func() (text []byte) {
			text, readErr = readSmall(in.fd, name, st)
			return text
		}
		if isCredential(w.header.Kind, join(in.real, name), st.Size, read) ||
			(target != "" && isCredential(w.header.Kind, target, st.Size, read)) {
			return w.withhold(path, !in.followed && (target == "" || target == join(in.real, name)))
		}
		if readErr != nil {
			return w.failed(path, readErr)
		}
		f.unhashed = f.size > 0
	}
	return w.add(&f, st)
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
