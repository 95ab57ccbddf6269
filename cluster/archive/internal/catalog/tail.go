package catalog

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// A tail is the copy of a file that is still growing: a plain file that is appended to. When the
// run has ended its content is stored like any other's. The first bytes are the file's path, since
// a path may be longer than a name can be.
func (c *Catalog) tailPath(run runs.Ref, path string) string {
	d := store.Sum([]byte(path))
	return filepath.Join(c.tailsDir(run), d.String()[:32])
}

func (c *Catalog) tailsDir(run runs.Ref) string { return filepath.Join(c.runDir(run), "tails") }

func tailHead(path string) []byte {
	return append(binary.BigEndian.AppendUint16(nil, uint16(len(path))), path...)
}

// Tail is an open tail, with the content that it had when it was opened.
type Tail struct {
	rundir.Section
	Path     string
	head     int64
	Modified time.Time
}

func openTail(name string, flag int) (*Tail, error) {
	f, err := os.OpenFile(name, flag, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open a copy: %w", err)
	}
	var n [2]byte
	_, err = f.ReadAt(n[:], 0)
	path := make([]byte, binary.BigEndian.Uint16(n[:]))
	if err == nil {
		_, err = f.ReadAt(path, 2)
	}
	info, serr := f.Stat()
	if err != nil || serr != nil || !store.ValidPath(string(path)) {
		return nil, errors.Join(fmt.Errorf("open a copy: %w", store.ErrDamaged), err, serr, f.Close())
	}
	head := int64(2 + len(path))
	return &Tail{rundir.Section{SectionReader: io.NewSectionReader(f, head, max(0, info.Size()-head)), File: f}, string(path), head, info.ModTime().UTC()}, nil
}

// EachTail opens the tails of a run one after the other. Damaged ones are passed over.
func (c *Catalog) EachTail(run runs.Ref, each func(*Tail) error) error {
	dir := c.tailsDir(run)
	names, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("list copies: %w", err)
	}
	for _, n := range names {
		t, err := openTail(filepath.Join(dir, n.Name()), os.O_RDWR)
		if err != nil {
			c.Logger.Debug("a copy cannot be read", "file", n.Name(), "error", err)
			continue
		}
		if err := errors.Join(each(t), t.Close()); err != nil {
			return err
		}
	}
	return nil
}

// AppendTail writes bytes into the copy of a growing file. At 0 it begins anew; readers see the old
// one or the new one.
func (c *Catalog) AppendTail(run runs.Ref, path string, at int64, data []byte) error {
	name := c.tailPath(run, path)
	if at == 0 {
		if c.Summary(run).Rev == 0 { // only a snapshot records the experiment of a run
			if err := c.Put(&snapshot.Snapshot{Run: run, Rev: 1}); err != nil {
				return err
			}
		}
		err := os.MkdirAll(filepath.Dir(name), 0o700)
		if err == nil {
			c.mu.Lock()
			c.tailed[c.tailsDir(run)] = true
			c.mu.Unlock()
			err = atomicfile.WriteCached(name, append(tailHead(path), data...), 0o600)
		}
		if err != nil {
			return fmt.Errorf("store the copy of %s: %w", path, err)
		}
		return nil
	}
	t, err := openTail(name, os.O_RDWR)
	if err != nil {
		return err
	}
	defer t.Close()
	if at > t.Size() {
		return fmt.Errorf("store the copy of %s: %d bytes are missing before byte %d", path, at-t.Size(), at)
	}
	if _, err := t.File.WriteAt(data, t.head+at); err != nil {
		return fmt.Errorf("store the copy of %s: %w", path, err)
	}
	return nil
}

// TailMarks says what is here of a run's growing files. It omits those from before the boot, so
// that they are sent again: a power cut may have left holes, which a mark does not reveal.
func (c *Catalog) TailMarks(run runs.Ref) (map[string]snapshot.Mark, error) {
	var system syscall.Sysinfo_t
	_ = syscall.Sysinfo(&system) // fails only for a bad address
	uptime := time.Duration(system.Uptime) * time.Second
	marks := map[string]snapshot.Mark{}
	err := c.EachTail(run, func(t *Tail) (err error) {
		if time.Since(t.Modified) <= uptime {
			marks[t.Path], err = snapshot.MarkOf(t, t.Size())
		}
		return err
	})
	return marks, err
}

// StoreTails cuts and stores the tails of a run that has ended, so that its own machine need not
// send them again, and gives their entries.
func (c *Catalog) StoreTails(ctx context.Context, run runs.Ref, pins *store.Pins) ([]store.Entry, error) {
	var entries []store.Entry
	err := c.EachTail(run, func(t *Tail) error {
		content, err := c.Store.Write(ctx, t, pins)
		entries = append(entries, store.Entry{Path: t.Path, Mode: 0o644, Modified: t.Modified, Content: content})
		return err
	})
	return entries, err
}

// OpenTail opens the copy of a growing file.
func (c *Catalog) OpenTail(run runs.Ref, path string) (*Tail, error) {
	return openTail(c.tailPath(run, path), os.O_RDONLY)
}

// DropTails removes the tails of a run that a snapshot has replaced.
func (c *Catalog) DropTails(run runs.Ref, replaced func(*Tail) bool) error {
	err := c.EachTail(run, func(t *Tail) error {
		if !replaced(t) {
			return nil
		}
		return os.RemoveAll(t.File.Name())
	})
	_ = os.Remove(c.tailsDir(run)) // fails while tails remain
	return err
}

// tailBytes returns the size of all tails.
func (c *Catalog) tailBytes() (total int64) {
	c.indexed()
	c.mu.Lock()
	defer c.mu.Unlock()
	for dir := range c.tailed {
		tails, err := os.ReadDir(dir)
		if errors.Is(err, fs.ErrNotExist) {
			delete(c.tailed, dir)
		}
		for _, t := range tails {
			if info, err := t.Info(); err == nil { // it may have gone just now
				total += info.Size()
			}
		}
	}
	return total
}

// HasTails reports whether a run may have tails.
func (c *Catalog) HasTails(run runs.Ref) bool {
	_, err := os.Lstat(c.tailsDir(run))
	return err == nil
}
