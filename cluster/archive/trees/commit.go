package trees

import (
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// Commit makes the complete copy durable and available to runs. It returns ErrIncomplete while
// pieces are missing.
func (in *Incoming) Commit(ctx context.Context) error {
	if in.complete {
		return nil
	}
	c := in.cache
	t := in.tree
	if p := in.Progress(); p.Bytes < p.TotalBytes {
		return fmt.Errorf("%w: %d bytes are missing", ErrIncomplete, p.TotalBytes-p.Bytes)
	}
	if err := in.seal(ctx); err != nil {
		return err
	}
	if err := in.syncFiles(ctx); err != nil {
		return err
	}
	if err := atomicfile.Rename(t.path(partialDir), t.path(copyDir)); err != nil {
		_ = os.Rename(t.path(copyDir), t.path(partialDir)) // in case only the sync failed
		return writeError(t.dir, err)
	}
	_ = os.Remove(t.path(progressFile)) // it is ignored beside a complete copy
	in.complete = true
	c.touch(t)
	c.mu.Lock()
	defer c.mu.Unlock()
	t.hasCopy = true
	t.hasPartial = false
	t.have = nil
	return nil
}

// seal creates the entries that are in no piece, and sets the remaining modes. Links come last,
// so no content is ever written through one, even on a file system that ignores case.
func (in *Incoming) seal(ctx context.Context) error {
	files := cursor{root: in.root}
	defer files.close()
	var open []entry // the directories that contain the current entry
	leave := func(next string) error {
		for ; len(open) > 0 && !within(next, open[len(open)-1].path); open = open[:len(open)-1] {
			dir := &open[len(open)-1]
			if err := in.finish(dir); err != nil {
				return writeError(dir.path, err)
			}
		}
		return nil
	}
	err := in.layout.each(ctx, func(e *entry) error {
		if err := leave(e.path); err != nil {
			return err
		}
		var err error
		switch {
		case e.typ == typeDir:
			open = append(open, *e)
		case e.typ == typeLink:
			err = symlink(&files, e)
		case e.linkDistance > 0:
			err = in.linkToFirst(ctx, e)
		case e.size == 0:
			err = in.writeFile(&files, e, nil)
		case e.isLarge():
			err = in.finishLarge(&files, e)
		}
		return writeError(e.path, err)
	})
	if err == nil {
		err = leave("")
	}
	if err != nil {
		return err
	}
	// The root's time is that of sealing; see untouched.
	root := in.tree.path(partialDir)
	now := []unix.Timespec{{Nsec: unix.UTIME_NOW}, {Nsec: unix.UTIME_NOW}}
	state := writable
	if in.mixed {
		state = mixed
	}
	return writeError(root, errors.Join(unix.UtimesNanoAt(unix.AT_FDCWD, root, now, 0), unix.Chmod(root, uint32(state))))
}

func (in *Incoming) finishLarge(files *cursor, e *entry) error {
	var st unix.Stat_t
	err := lstatAt(in.root, e.path, &st)
	switch {
	case err == nil && st.Mode&0o777 != partialMode: // a hard link into another copy
		return nil
	case err == nil && st.Size < e.size, e.holes == e.size: // it ends with a hole
		err = in.writePart(files, &part{file: e}, nil)
	}
	if err != nil {
		return err
	}
	return in.finish(e)
}

// linkToFirst creates a further hard link, or a separate file if the file system refuses that.
func (in *Incoming) linkToFirst(ctx context.Context, e *entry) error {
	first, err := in.layout.firstName(e)
	if err != nil {
		return err
	}
	if replacing(in.root, e.path, func() error { return unix.Linkat(in.root, first, in.root, e.path, 0) }) == nil {
		return nil
	}
	dir := in.tree.path(partialDir)
	if err := new(copier).copy(ctx, e, join(dir, first), join(dir, e.path)); err != nil {
		return err
	}
	return in.finish(e)
}

// finish sets the time and mode of a directory or large file.
func (in *Incoming) finish(e *entry) error {
	if err := setMtime(in.root, e.path, e.mtime); err != nil {
		return err
	}
	return unix.Fchmodat(in.root, e.path, e.copyMode(), 0)
}

func symlink(files *cursor, e *entry) error {
	dir, name, err := files.at(e.path)
	if err != nil {
		return err
	}
	return replacing(dir, name, func() error { return unix.Symlinkat(e.target, dir, name) })
}

// fewEntries is the size up to which a copy is synced file by file.
const fewEntries = 64

// syncFiles makes the copy durable. One syncfs replaces an fsync per file, but it also waits for
// the writes of all other processes, and does not reach a FUSE file system.
func (in *Incoming) syncFiles(ctx context.Context) error {
	root, err := os.Open(in.tree.path(partialDir))
	if err != nil {
		return err
	}
	defer root.Close()
	var fs unix.Statfs_t
	if err := unix.Fstatfs(int(root.Fd()), &fs); err == nil && in.layout.entries > fewEntries && fs.Type != unix.FUSE_SUPER_MAGIC {
		return writeError(root.Name(), unix.Syncfs(int(root.Fd())))
	}
	err = in.layout.each(ctx, func(e *entry) error {
		if e.typ == typeLink {
			return nil
		}
		fd, err := openAt(in.root, e.path, readFlags, 0)
		if err != nil {
			return writeError(e.path, err)
		}
		defer closeFD(fd)
		return writeError(e.path, unix.Fsync(fd))
	})
	if err != nil {
		return err
	}
	return writeError(root.Name(), root.Sync())
}
