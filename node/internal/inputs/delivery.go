package inputs

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/runfiles"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// delivery writes a run's files into a user's directory, with her permissions. It deletes none of
// hers, and replaces only those that it is told to.
type delivery struct {
	source     runaccess.Source
	owner      *account.Account
	dir        string
	experiment uint64
	// intact is as in basis. Only its files are replaced.
	intact map[string]bool

	changed bool
	left    string // the first path that conflicts with the user's
}

// unit is a file, or a directory that the run has created. It is put back whole or not at all.
type unit struct {
	name  string
	files []runfiles.WrittenFile
	// staged is its temporary path, and replaces the file that it may replace, or nil.
	staged   string
	replaces fs.FileInfo
}

// unitsOf groups files by their outermost ancestor that is new.
func (d *delivery) unitsOf(files []runfiles.WrittenFile) (units []*unit) {
	groups := map[string][]runfiles.WrittenFile{}
	for _, f := range files {
		name := f.Name
		for dir := path.Dir(name); dir != "." && !d.intact[path.Join(d.dir, dir)]; dir = path.Dir(dir) {
			name = dir
		}
		groups[name] = append(groups[name], f)
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		units = append(units, &unit{name: name, files: groups[name]})
	}
	return units
}

// put writes units beside their paths, and renames them if confirm agrees.
func (d *delivery) put(ctx context.Context, units []*unit, confirm func() error) error {
	defer func() {
		_ = d.owner.Do(func() {
			for _, u := range units {
				_ = os.RemoveAll(u.staged) // a hidden file remains
			}
		})
	}()
	for i, u := range units {
		if err := d.stage(ctx, u, fmt.Sprintf(".cvlab-put-%d-%d", d.experiment, i)); err != nil {
			return err
		}
	}
	staged := slices.DeleteFunc(slices.Clone(units), func(u *unit) bool { return u.staged == "" })
	if len(staged) == 0 {
		return nil
	}
	if err := d.as(func() error { return flush(staged) }); err != nil {
		return err
	}
	if err := confirm(); err != nil {
		return err
	}
	return d.as(func() error {
		for _, u := range staged {
			if err := d.commit(u); errors.Is(err, fs.ErrExist) {
				d.decline(u.name)
			} else if err != nil {
				return err
			}
		}
		return flush(staged)
	})
}

// as calls f with the owner's permissions. A failure of hers will not pass by itself.
func (d *delivery) as(f func() error) error {
	if err := d.owner.Try(f); err != nil {
		return declined(message.Plain(err.Error()))
	}
	return nil
}

func (d *delivery) decline(name string) {
	if !localdata.IsVolatile(name) {
		d.left = cmp.Or(d.left, path.Join(d.dir, name))
	}
}

// stage writes those files of a unit that the directory lacks. A parallel run may have put the same
// there. If any of them differs, it writes none.
func (d *delivery) stage(ctx context.Context, u *unit, temporary string) error {
	var lacking []runfiles.WrittenFile
	for _, f := range u.files {
		var info fs.FileInfo
		err := d.owner.Try(func() (err error) { info, err = os.Lstat(path.Join(d.dir, f.Name)); return err })
		isIntact, wasThere := d.intact[path.Join(d.dir, f.Name)]
		switch {
		case errors.Is(err, fs.ErrNotExist) && !wasThere:
			lacking = append(lacking, f)
			continue
		case err == nil && isIntact && info.Mode().IsRegular():
			u.replaces = info
			lacking = append(lacking, f)
			continue
		case err == nil:
			if same, err := d.has(ctx, f, info); err != nil {
				return err
			} else if same || localdata.IsVolatile(f.Name) {
				continue
			}
		}
		d.decline(f.Name)
		return nil
	}
	if u.files = lacking; len(lacking) == 0 {
		return nil
	}
	u.staged = path.Join(d.dir, path.Dir(u.name), temporary)
	if err := d.as(func() error { return os.RemoveAll(u.staged) }); err != nil { // of an interrupted delivery
		return err
	}
	for _, f := range lacking {
		if err := d.write(ctx, f, u); err != nil {
			return err
		}
	}
	return nil
}

func (u *unit) stagedPath(f runfiles.WrittenFile) string {
	return u.staged + strings.TrimPrefix(f.Name, u.name)
}

// has reports whether the user's file, which info describes, equals f.
func (d *delivery) has(ctx context.Context, f runfiles.WrittenFile, info fs.FileInfo) (bool, error) {
	name := path.Join(d.dir, f.Name)
	var target string
	var own *os.File
	_ = d.owner.Do(func() { // what she cannot read differs
		if target, _ = os.Readlink(name); f.Link == "" && info.Mode().IsRegular() && info.Size() == f.Size {
			own, _ = os.Open(name)
		}
	})
	if own == nil {
		return f.Link != "" && target == f.Link, nil
	}
	defer own.Close()
	err := f.CopyTo(ctx, d.source, &comparer{with: own})
	if errors.Is(err, errDiffers) {
		return false, nil
	}
	return err == nil, err
}

var errDiffers = errors.New("the content differs")

// comparer is a writer that accepts only the content of another file.
type comparer struct {
	with io.Reader
	buf  []byte
}

func (c *comparer) Write(p []byte) (int, error) {
	c.buf = slices.Grow(c.buf[:0], len(p))[:len(p)]
	if _, err := io.ReadFull(c.with, c.buf); err != nil || !bytes.Equal(c.buf, p) {
		return 0, errDiffers
	}
	return len(p), nil
}

// write stages one file. The node reads the run, and the owner creates the file.
func (d *delivery) write(ctx context.Context, f runfiles.WrittenFile, u *unit) error {
	name := u.stagedPath(f)
	var to *os.File
	err := d.as(func() (err error) {
		if name != u.staged { // its parent must not come back if she has just deleted it
			_ = os.Mkdir(u.staged, 0o755)
			if _, err := os.Stat(u.staged); err != nil {
				return err
			}
			if err := os.MkdirAll(path.Dir(name), 0o755); err != nil {
				return err
			}
		}
		if f.Link != "" {
			return os.Symlink(f.Link, name)
		}
		to, err = os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		return err
	})
	if err != nil || to == nil {
		return err
	}
	defer to.Close()
	err = f.CopyTo(ctx, d.source, to)
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return declined(message.Plain(err.Error()))
	} else if err != nil {
		return err
	}
	return d.as(func() error {
		return errors.Join(to.Chmod(cmp.Or(f.Mode.Perm(), 0o644)), os.Chtimes(name, f.Modified, f.Modified))
	})
}

// flush makes units durable, so that a power cut leaves no cache with empty files.
func flush(units []*unit) error {
	synced := map[uint64]bool{}
	for _, u := range units {
		var st unix.Stat_t
		err := unix.Stat(path.Dir(u.staged), &st)
		if err == nil && !synced[st.Dev] {
			synced[st.Dev] = true
			err = atomicfile.SyncDisk(path.Dir(u.staged))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// commit renames a staged unit. The error wraps fs.ErrExist if something is in its way by now.
func (d *delivery) commit(u *unit) error {
	name := path.Join(d.dir, u.name)
	now, err := os.Lstat(name)
	switch {
	case u.replaces != nil && (err != nil || !os.SameFile(now, u.replaces) || !now.ModTime().Equal(u.replaces.ModTime())):
		return fs.ErrExist
	case u.replaces != nil:
		d.changed = true
		return os.Rename(u.staged, name)
	case err != nil || !now.IsDir():
		return d.add(u.staged, name)
	}
	for _, f := range u.files { // another run has created the directory too
		if _, err := os.Lstat(path.Join(d.dir, f.Name)); !errors.Is(err, fs.ErrNotExist) {
			return fs.ErrExist
		}
	}
	for _, f := range u.files {
		name := path.Join(d.dir, f.Name)
		if err := os.MkdirAll(path.Dir(name), 0o755); err != nil {
			return err
		}
		if err := d.add(u.stagedPath(f), name); err != nil {
			return err
		}
	}
	return nil
}

// add renames a file or directory to a path that must be free.
func (d *delivery) add(from, to string) error {
	err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE)
	if errors.Is(err, unix.EINVAL) { // ZFS before 2.2 lacks the flag
		if _, err = os.Lstat(to); err == nil {
			return fs.ErrExist
		}
		err = os.Rename(from, to)
	}
	d.changed = d.changed || err == nil
	return err
}
