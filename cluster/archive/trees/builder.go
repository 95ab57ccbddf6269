package trees

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

const (
	// maxExternal is the most room that a view takes for files outside its original.
	maxExternal = 16 << 30
	// metacopy marks a file whose content overlayfs takes from the layer below.
	metacopy = "trusted.overlay.metacopy"
)

// builder creates the patches of a view from a manifest and a survey.
type builder struct {
	cache   *Cache
	tree    *tree
	options ViewOptions
	owner   uint32 // whose files appear as the run's without a patch
	survey  *survey
	copier  copier
	root    bool // the node can create stubs, and give files away

	layout  *layout
	dir     string // temporary
	hasRoom bool   // for the external files
	open    []level
	parts   []Part // Patch is relative to dir
	linked  int
}

// level is a directory that contains the current entry. It is created when something needs it.
type level struct {
	entry
	part    int
	created bool
}

// build creates the directory target, with a patch for each part that needs one, and viewFile.
func (b *builder) build(ctx context.Context, target string) (err error) {
	defer b.copier.close()
	c := b.cache
	room := b.survey.room
	isWithinLimit := room > 0 && room <= maxExternal
	b.hasRoom = isWithinLimit &&
		(c.cfg.MakeRoom == nil || c.cfg.MakeRoom(ctx, b.tree.Summary, room) == nil) && c.checkFree(room) == nil
	b.layout, err = openLayout(b.tree.path(manifestFile))
	if err != nil {
		return err
	}
	defer b.layout.manifest.Close()
	b.dir, err = os.MkdirTemp(filepath.Join(c.dir, tempDir), "")
	if err != nil {
		return writeError(c.dir, err)
	}
	defer func() { _ = removeAll(unix.AT_FDCWD, b.dir) }() // Open removes what is left
	if err := b.merge(ctx); err != nil {
		return err
	}
	var view bytes.Buffer
	out := gob.NewEncoder(&view)
	err = errors.Join(out.Encode(b.parts), out.Encode(b.linked),
		os.WriteFile(filepath.Join(b.dir, viewFile), view.Bytes(), 0o600), os.MkdirAll(filepath.Dir(target), 0o700))
	if err == nil {
		err = os.Rename(b.dir, target)
	}
	return writeError(target, err)
}

// merge adds the manifest's entries and the survey's hidden names, in order.
func (b *builder) merge(ctx context.Context) error {
	b.startPart(&b.tree.root, b.survey.dir)
	entries := newVersion(b.tree, decoderAt(b.layout.manifest, b.layout.start))
	notes := b.survey.notes()
	var n note
	notes.nextNote(&n) // the root's
	for more := notes.nextNote(&n); more || entries.next.path != ""; b.copier.progress() {
		e := entry{path: n.path}
		d := difference{uid: b.survey.uid}
		if !more || (entries.next.path != "" && comparePaths(entries.next.path, n.path) <= 0) {
			e = entries.take()
		}
		if more && e.path == n.path {
			d = n.difference
			more = notes.nextNote(&n)
		} else if b.survey.file == nil && b.differsInCopy(&e) {
			d.flags = altered
		}
		if err := errors.Join(b.leave(e.path), ctx.Err()); err != nil {
			return err
		}
		if err := b.add(ctx, &e, d); err != nil {
			return writeError(e.path, err)
		}
	}
	return errors.Join(entries.entries.err, notes.err, b.leave(""), b.pop())
}

func (b *builder) differsInCopy(e *entry) bool {
	if e.typ == typeLink || !b.survey.differs {
		return false
	}
	var st unix.Stat_t
	return e.mode != e.copyMode() ||
		(b.tree.Kind == Dataset && unix.Lstat(join(b.survey.dir, e.path), &st) == nil && st.Mtim.Nano() != e.mtime)
}

func (b *builder) startPart(top *entry, dir string) {
	b.open = append(b.open, level{entry: *top, part: len(b.parts)})
	b.parts = append(b.parts, newPart(top, dir))
}

// pathOf returns where a path of the tree is in the patch of a part that contains it.
func (b *builder) pathOf(part int, path string) string {
	rest, _ := subpath.Rel(path, b.parts[part].Path)
	return filepath.Join(b.dir, strconv.Itoa(part), rest)
}

// createLevels creates the open directories of a part.
func (b *builder) createLevels(part int) error {
	b.parts[part].Patch = strconv.Itoa(part)
	for i := range b.open {
		if l := &b.open[i]; l.part == part && !l.created {
			l.created = true
			if err := os.Mkdir(b.pathOf(part, l.path), 0o700); err != nil {
				return err
			}
		}
	}
	return nil
}

// leave finishes the directories that do not contain path.
func (b *builder) leave(path string) (err error) {
	for err == nil && !within(path, b.open[len(b.open)-1].path) {
		err = b.pop()
	}
	return err
}

func (b *builder) pop() error {
	l := b.open[len(b.open)-1]
	b.open = b.open[:len(b.open)-1]
	if !l.created {
		return nil
	}
	return writeError(l.path, b.finish(&l.entry, b.pathOf(l.part, l.path)))
}

// finish sets the owner, mode and time of an entry in a patch.
func (b *builder) finish(e *entry, path string) (err error) {
	if b.root {
		err = os.Lchown(path, int(b.options.UID), int(b.options.GID))
	}
	if err != nil || e.typ == typeLink {
		return err
	}
	return errors.Join(unix.Chmod(path, e.mode), setMtime(unix.AT_FDCWD, path, e.mtime))
}

// add puts an entry into the patch if it differs.
func (b *builder) add(ctx context.Context, e *entry, d difference) (err error) {
	part := b.open[len(b.open)-1].part
	if e.typ == typeDir {
		b.open = append(b.open, level{entry: *e, part: part})
	}
	stub := e.isFile() && d.flags&(replaced|external) == 0
	if !d.differs(b.owner) || (stub && !b.root) {
		return nil
	}
	if err := b.createLevels(part); err != nil {
		return err
	}
	if d.flags&external != 0 && !b.hasRoom {
		e.typ = typeLink
		e.target = d.real
		b.linked++
	}
	path := b.pathOf(part, e.path)
	switch {
	case d.flags&hidden != 0:
		return unix.Mknod(path, unix.S_IFCHR, 0) // a whiteout
	case d.flags&mounted != 0:
		b.startPart(e, d.real)
		return nil
	case e.typ == typeDir:
		// Like a stub, it overrides the permissions of whatever is in its place.
		b.parts[part].Stubs = b.parts[part].Stubs || (b.root && d.uid != b.owner)
		return nil
	case e.typ == typeLink:
		err = os.Symlink(e.target, path)
	case e.linkDistance > 0 && b.linkToFirst(e, part, stub):
		return nil
	case stub:
		b.parts[part].Stubs = true
		err = createHole(path, e.size, true)
	case b.tree.isVolatile(e.path) && b.tree.hasSaved(e):
		err = new(copier).copy(ctx, e, b.tree.savedPath(e), path)
	case e.size == 0 || (d.flags&replaced != 0 && e.isSharedMemory()):
		err = createHole(path, e.size, false)
	default:
		err = b.copier.copy(ctx, e, d.real, path)
	}
	if err != nil {
		return err
	}
	return b.finish(e, path)
}

// linkToFirst tries to link a file to its first name. Both must be stubs, or neither.
func (b *builder) linkToFirst(e *entry, part int, stub bool) bool {
	first, err := b.layout.firstName(e)
	if err != nil || !within(first, b.parts[part].Path) {
		return false
	}
	first = b.pathOf(part, first)
	var st unix.Stat_t
	_, err = unix.Lgetxattr(first, metacopy, nil)
	if (err == nil) != stub || unix.Lstat(first, &st) != nil || !isRegular(&st) {
		return false
	}
	return os.Link(first, b.pathOf(part, e.path)) == nil
}

// createHole creates a file without content.
func createHole(path string, size int64, stub bool) error {
	fd, err := openAt(unix.AT_FDCWD, path, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer closeFD(fd)
	if err := unix.Ftruncate(fd, size); err != nil || !stub {
		return err
	}
	return unix.Fsetxattr(fd, metacopy, nil, 0)
}
