//go:build linux

// Package datamove gives a stopped node's data directory another path, another owner, or both. It
// needs root, and survives a crash or a power cut at any point.
//
// A journal names both directories. Commit first closes the source to everyone but root and puts a
// marker into it. The move is committed once that marker is at the destination, which happens in
// one rename. Until then the source is complete and Abort reopens it. Afterwards Adopt and Retire
// finish the move, and may be repeated.
package datamove

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/node/datadir"
)

// Owner is a Unix account and its primary group.
type Owner struct {
	UID int `json:"uid"`
	GID int `json:"gid"`
}

// Move is the content of the journal.
type Move struct {
	ID string `json:"id"`
	// From and To are absolute and contain no symlinks. They are equal if only the owner changes.
	From string `json:"from"`
	To   string `json:"to"`
	Old  Owner  `json:"old"`
	New  Owner  `json:"new"`
	// Mode is the mode of From before it was closed.
	Mode fs.FileMode `json:"mode"`
	// Adopted is set once Adopt has finished. From then on a node may run on To.
	Adopted bool `json:"adopted"`

	// Args and WasDraining belong to the caller: the node's flags, and whether it was drained
	// before.
	Args        []string `json:"args"`
	WasDraining bool     `json:"was_draining"`

	journal string
}

// Plan checks that a move is possible. It writes nothing.
func Plan(journal, from, to string, owner Owner) (*Move, error) {
	m := &Move{ID: rand.Text(), New: owner, journal: journal}
	var err error
	if m.From, err = fsutil.Resolve(from); err != nil {
		return nil, err
	}
	if m.To, err = fsutil.Resolve(to); err != nil {
		return nil, err
	}
	info, err := os.Stat(m.From)
	if err != nil {
		return nil, fmt.Errorf("read the data directory: %w", err)
	}
	m.Old = ownerOf(info)
	m.Mode = info.Mode()
	if m.From != m.To {
		err = m.checkDestination()
	}
	return m, err
}

// Load returns the move that a journal records, or nil if there is none.
func Load(journal string) (*Move, error) {
	text, err := os.ReadFile(journal)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	m := &Move{journal: journal}
	if err == nil {
		err = json.Unmarshal(text, m)
	}
	if err != nil {
		return nil, fmt.Errorf("read the record of an interrupted conversion in %s: %w", journal, err)
	}
	return m, nil
}

// Save writes the journal.
func (m *Move) Save() error {
	text, err := json.MarshalIndent(m, "", "  ")
	if err == nil {
		err = atomicfile.Write(m.journal, append(text, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("record the conversion: %w", err)
	}
	return nil
}

// Forget removes the journal of a move that has finished or was aborted.
func (m *Move) Forget() error {
	if err := remove(m.journal); err != nil {
		return fmt.Errorf("remove the record of the conversion: %w", err)
	}
	// A journal that outlived the marker would describe a move that was never committed.
	if err := atomicfile.SyncDir(filepath.Dir(m.journal)); err != nil {
		return fmt.Errorf("remove the record of the conversion: %w", err)
	}
	return remove(filepath.Join(m.To, m.marker()))
}

func (m *Move) marker() string  { return ".move-" + m.ID }
func (m *Move) staging() string { return m.To + ".partial-" + m.ID }

// Committed reports whether the node's data is at the destination.
func (m *Move) Committed() bool {
	dir, err := os.Lstat(m.To)
	_, merr := os.Lstat(filepath.Join(m.To, m.marker()))
	return m.Adopted || (err == nil && dir.IsDir() && merr == nil)
}

// Commit puts the data at the destination. The caller must have saved the journal, and must hold
// the node's lock. If the data has to be copied, Commit first calls copying with its size in bytes.
func (m *Move) Commit(ctx context.Context, copying func(size uint64)) error {
	err := m.setOwner(m.Old, Owner{}, 0o700)
	if err == nil {
		datadir.ReleaseInodes(m.From)
		err = atomicfile.Write(filepath.Join(m.From, m.marker()), nil, 0o600)
	}
	if err != nil {
		return fmt.Errorf("close %s: %w", m.From, err)
	}
	if m.From == m.To {
		return nil
	}
	if err := makeParents(m.To); err != nil {
		return err
	}
	err = m.place(m.From)
	if !errors.Is(err, syscall.EXDEV) {
		return err
	}
	size, err := m.checkSpace()
	if err != nil {
		return err
	}
	copying(size)
	// cp -a keeps hard links, holes, ACLs and times.
	if out, err := exec.CommandContext(ctx, "cp", "-a", "--", m.From, m.staging()).CombinedOutput(); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		first, _, _ := strings.Cut(string(out), "\n")
		return fmt.Errorf("copy %s: %w: %s", m.From, err, first)
	}
	if err := atomicfile.SyncDisk(m.staging()); err != nil {
		return err
	}
	return m.place(m.staging())
}

// setOwner changes the owner and mode of the source, which must belong to the account from. The
// former owner controls the path, so it may lead to some other directory by now.
func (m *Move) setOwner(from, to Owner, mode fs.FileMode) error {
	d, err := os.OpenFile(m.From, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer func() { _ = d.Close() }()
	info, err := d.Stat()
	if err != nil {
		return err
	}
	if ownerOf(info).UID != from.UID {
		return errors.New("the directory has been replaced")
	}
	return errors.Join(d.Chown(to.UID, to.GID), d.Chmod(mode))
}

// place renames a directory to the destination, which may exist if it is empty.
func (m *Move) place(dir string) error {
	err := unix.Rmdir(m.To)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = atomicfile.Rename(dir, m.To)
	}
	if err != nil {
		return fmt.Errorf("move %s to %s: %w", dir, m.To, err)
	}
	return nil
}

// Abort undoes what an unfinished Commit has done. It must not be called once the move is
// committed.
func (m *Move) Abort() error {
	// Both directories are missing if their disk is, and the move may then have been committed.
	info, err := os.Lstat(m.From)
	if err != nil || !info.IsDir() {
		return fmt.Errorf("the data is neither in %s nor in %s\nMount the disk that has it, and run the command again", m.From, m.To)
	}
	err = os.RemoveAll(m.staging())
	if ownerOf(info) == (Owner{}) && err == nil {
		if err = remove(filepath.Join(m.From, m.marker())); err == nil {
			err = m.setOwner(Owner{}, m.Old, m.Mode)
		}
	}
	if err != nil {
		return fmt.Errorf("reopen %s: %w", m.From, err)
	}
	return nil
}

// Retire deletes the source of a copy, and leaves a symlink in its place: checkpoints and logs
// contain absolute paths, and "cvlab up" must not create a second cluster there.
func (m *Move) Retire() error {
	if m.From == m.To {
		return nil
	}
	if err := m.emptySource(); err != nil {
		return fmt.Errorf("delete the old copy in %s: %w", m.From, err)
	}
	// These fail if the path is a mount point or is in use again; the node does not depend on them.
	_ = unix.Rmdir(m.From)
	_ = os.Symlink(m.To, m.From)
	return nil
}

// emptySource deletes the content of the source if it has the marker.
func (m *Move) emptySource() error {
	if info, err := os.Lstat(m.From); err != nil || !info.IsDir() {
		return nil
	}
	root, err := os.OpenRoot(m.From)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	if _, err := root.Lstat(m.marker()); err != nil {
		return nil
	}
	source, err := root.Stat(".")
	if err != nil {
		return err
	}
	if destination, err := os.Stat(m.To); err != nil || os.SameFile(source, destination) {
		return err
	}
	entries, err := fs.ReadDir(root.FS(), ".")
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Name() != m.marker() {
			if err := root.RemoveAll(e.Name()); err != nil {
				return err
			}
		}
	}
	return root.Remove(m.marker())
}

func remove(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func ownerOf(info fs.FileInfo) Owner {
	st := info.Sys().(*syscall.Stat_t)
	return Owner{int(st.Uid), int(st.Gid)}
}
