package archive

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// A tail is the copy of a file that is still growing: a plain file that is appended to. When the run has ended its content is stored like
// any other's. The first bytes are the file's path, since a path may be longer than a name can be.
func (c *catalog) tailPath(run runs.Ref, path string) string {
	d := store.Sum([]byte(path))
	return filepath.Join(c.tailsDir(run), d.String()[:32])
}

func (c *catalog) tailsDir(run runs.Ref) string { return filepath.Join(c.runDir(run), "tails") }

func tailHead(path string) []byte {
	return append(binary.BigEndian.AppendUint16(nil, uint16(len(path))), path...)
}

// tail is an open tail, with the content that it had when it was opened.
type tail struct {
	section
	path     string
	head     int64
	modified time.Time
}

func openTail(name string, flag int) (*tail, error) {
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
	return &tail{section{io.NewSectionReader(f, head, max(0, info.Size()-head)), f}, string(path), head, info.ModTime().UTC()}, nil
}

// eachTail opens the tails of a run one after the other. Damaged ones are passed over.
func (c *catalog) eachTail(run runs.Ref, each func(*tail) error) error {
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
			c.logger.Debug("a copy cannot be read", "file", n.Name(), "error", err)
			continue
		}
		if err := errors.Join(each(t), t.Close()); err != nil {
			return err
		}
	}
	return nil
}

// appendTail writes bytes into the copy of a growing file. At 0 it begins anew; readers see the old one or the new one.
func (c *catalog) appendTail(run runs.Ref, path string, at int64, data []byte) error {
	name := c.tailPath(run, path)
	if at == 0 {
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
	if _, err := t.file.WriteAt(data, t.head+at); err != nil {
		return fmt.Errorf("store the copy of %s: %w", path, err)
	}
	return nil
}

// mark tells whether a growing file is still the one that was copied: its size then, and a digest of its first 4 KiB and the last 32 KiB
// before that size. A file that is written anew under the same name, as cvlab-kit does with its CSV, differs in one of them.
type mark struct {
	Size   int64  `json:"size"`
	Digest Digest `json:"digest"`
}

func markOf(f io.ReaderAt, size int64) (mark, error) {
	const first, last = 4 << 10, 32 << 10
	buf := make([]byte, min(size, first+last))
	var err error
	if size <= first+last {
		_, err = f.ReadAt(buf, 0)
	} else if _, err = f.ReadAt(buf[:first], 0); err == nil {
		_, err = f.ReadAt(buf[first:], size-last)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return mark{}, fmt.Errorf("read a growing file: %w", err)
	}
	return mark{size, store.Sum(buf)}, nil
}

// tailMarks says what is here of a run's growing files.
func (c *catalog) tailMarks(run runs.Ref) (map[string]mark, error) {
	marks := map[string]mark{}
	err := c.eachTail(run, func(t *tail) (err error) {
		marks[t.path], err = markOf(t, t.Size())
		return err
	})
	return marks, err
}

// storeTails cuts and stores the tails of a run that has ended, so that its own machine need not send them again, and gives their entries.
func (c *catalog) storeTails(ctx context.Context, run runs.Ref, pins *store.Pins) ([]store.Entry, error) {
	var entries []store.Entry
	err := c.eachTail(run, func(t *tail) error {
		content, err := c.store.Write(ctx, t, pins)
		entries = append(entries, store.Entry{Path: t.path, Mode: 0o644, Modified: t.modified, Content: content})
		return err
	})
	return entries, err
}

func (c *catalog) dropTails(run runs.Ref) error {
	if err := os.RemoveAll(c.tailsDir(run)); err != nil {
		return fmt.Errorf("remove copies: %w", err)
	}
	return nil
}
