//go:build linux

package datamove

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/node/worker"
)

// Adopt prepares the committed data for its new path and owner. The former owner's jobs could write
// anywhere in it, so Adopt follows no link out of it.
func (m *Move) Adopt(ctx context.Context) error {
	if m.Adopted {
		return nil
	}
	if m.From != m.To {
		_ = os.Symlink(m.To, m.From) // after a copy the path is taken until Retire
	}
	root, err := os.OpenRoot(m.To)
	if err != nil {
		return fmt.Errorf("open the moved data: %w", err)
	}
	defer func() { _ = root.Close() }()
	a := adoption{Move: m, root: root, links: map[fileID][]string{}}
	if err := a.run(ctx); err != nil {
		return fmt.Errorf("take over %s: %w", m.To, err)
	}
	if err := atomicfile.SyncDisk(m.To); err != nil {
		return err
	}
	m.Adopted = true
	return m.Save()
}

type fileID struct{ dev, ino uint64 }

// adoption is one pass over the data.
type adoption struct {
	*Move
	root *os.Root
	// links holds the names of the files that have several, and whose owner must change.
	links map[fileID][]string
}

func (a adoption) run(ctx context.Context) error {
	// Relocated environments contain the old path, and the node creates them again on demand.
	if err := a.root.RemoveAll(path.Join(worker.PeopleDir, "environments")); err != nil {
		return err
	}
	if err := a.walk(ctx, "."); err != nil {
		return err
	}
	for _, names := range a.links {
		if err := errors.Join(ctx.Err(), a.chownLinked(names)); err != nil {
			return err
		}
	}
	return a.chown(".") // last, because it opens the directory to its owner
}

// walk does not use fs.WalkDir, which rejects names that are not UTF-8.
func (a adoption) walk(ctx context.Context, dir string) error {
	d, err := a.root.Open(dir)
	if err != nil {
		return err
	}
	names, err := d.Readdirnames(-1)
	if err := errors.Join(err, d.Close(), ctx.Err()); err != nil {
		return err
	}
	for _, name := range names {
		name = path.Join(dir, name)
		if path.Base(name) == a.tempName() { // left by an interrupted pass
			if err := a.root.RemoveAll(name); err != nil {
				return err
			}
			continue
		}
		info, err := a.root.Lstat(name)
		if err == nil {
			err = a.visit(name, info)
		}
		if err == nil && info.IsDir() {
			err = a.walk(ctx, name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (a adoption) visit(name string, info fs.FileInfo) error {
	if info.Mode()&fs.ModeSymlink != 0 && a.From != a.To {
		if err := a.retarget(name, ownerOf(info)); err != nil {
			return err
		}
	}
	st := info.Sys().(*syscall.Stat_t)
	switch {
	case a.Old.UID == a.New.UID || int(st.Uid) == a.New.UID:
		return nil
	case info.Mode().IsRegular() && st.Nlink > 1:
		id := fileID{st.Dev, st.Ino}
		a.links[id] = append(a.links[id], name)
		return nil
	}
	return a.chown(name)
}

// chown also clears the setuid bit, as the kernel does for every caller.
func (a adoption) chown(name string) error { return a.root.Lchown(name, a.New.UID, a.New.GID) }

func (a adoption) tempName() string { return ".adopt-" + a.ID }

// temporary returns the name under which a replacement for name is prepared.
func (a adoption) temporary(name string) (string, error) {
	temp := path.Join(path.Dir(name), a.tempName())
	return temp, a.root.RemoveAll(temp)
}

// retarget keeps a symlink pointing to the same file after the move.
func (a adoption) retarget(name string, owner Owner) error {
	target, err := a.root.Readlink(name)
	if err != nil {
		return err
	}
	switch before := filepath.Join(a.From, path.Dir(name), target); {
	case subpath.Within(target, a.From):
		target = a.To + strings.TrimPrefix(target, a.From)
	case !path.IsAbs(target) && !subpath.Within(before, a.From):
		target = before
	default:
		return nil
	}
	temp, err := a.temporary(name)
	if err == nil {
		err = a.root.Symlink(target, temp)
	}
	if err == nil {
		err = a.root.Lchown(temp, owner.UID, owner.GID)
	}
	if err == nil {
		err = a.root.Rename(temp, name)
	}
	return err
}

// chownLinked changes the owner of a file with the given names. If it also has names outside the
// data directory, such as in uv's cache, those keep the file and their owner, and these get a copy.
func (a adoption) chownLinked(names []string) error {
	info, err := a.root.Lstat(names[0])
	if err != nil {
		return err
	}
	if uint64(info.Sys().(*syscall.Stat_t).Nlink) == uint64(len(names)) {
		return a.chown(names[0])
	}
	temp, err := a.temporary(names[0])
	if err == nil {
		err = a.copyFile(names[0], temp, info)
	}
	if err == nil {
		err = a.root.Rename(temp, names[0])
	}
	for _, name := range names[1:] {
		if err == nil {
			temp, err = a.temporary(name)
		}
		if err == nil {
			err = a.root.Link(names[0], temp)
		}
		if err == nil {
			err = a.root.Rename(temp, name)
		}
	}
	return err
}

func (a adoption) copyFile(from, to string, info fs.FileInfo) error {
	in, err := a.root.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	out, err := a.root.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Chown(a.New.UID, a.New.GID), out.Chmod(info.Mode().Perm()),
		a.root.Chtimes(to, time.Time{}, info.ModTime()), out.Sync(), out.Close())
}
