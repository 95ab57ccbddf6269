package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// chunksAtOnce is how many chunks one request of a restore fetches, about 4 MB.
const chunksAtOnce = 32

// restore writes a state into a new directory.
func (rd *reader) restore(ctx context.Context, from state, into string, skip func(string) bool) (Restored, error) {
	items, res := from.items(skip)
	if err := os.MkdirAll(into, 0o755); err != nil {
		return res, fmt.Errorf("%w: %w", ErrWrite, err)
	}
	root, err := os.OpenRoot(into)
	if err != nil {
		return res, fmt.Errorf("%w: %w", ErrWrite, err)
	}
	defer root.Close()
	var reporting sync.Mutex
	g, work := errgroup.WithContext(WithProgress(ctx, func(quiet time.Duration) {
		reporting.Lock()
		defer reporting.Unlock()
		Progress(ctx, quiet)
	}))
	g.SetLimit(maxIdle) // small files wait for round trips
	for _, it := range items {
		if work.Err() != nil {
			break
		}
		g.Go(func() error {
			if err := rd.restoreFile(work, from, it, root); err != nil {
				return fmt.Errorf("restore %s: %w", it.name, err)
			}
			return nil
		})
	}
	if err := errors.Join(g.Wait(), context.Cause(ctx)); err != nil {
		return res, err
	}
	shape := from.Shape
	if from.Verdict != nil && from.Verdict.Shape != nil {
		shape = *from.Verdict.Shape
	}
	if err := shape.without(func(name string) bool { return !store.ValidPath(name) || skip(name) }).create(root); err != nil {
		return res, fmt.Errorf("%w: %w", ErrWrite, err)
	}
	return res, nil
}

// create makes the directories and links of a shape. Links come after all files and directories, so
// that nothing is written through one. A restored file takes precedence over both.
func (s shape) create(root *os.Root) error {
	taken := func(err error) bool { return errors.Is(err, fs.ErrExist) || errors.Is(err, unix.ENOTDIR) }
	for name := range s.Dirs {
		if err := root.MkdirAll(name, 0o755); taken(err) {
			delete(s.Dirs, name)
		} else if err != nil {
			return err
		}
	}
	for name, target := range s.Links {
		if _, known := s.Dirs[path.Dir(name)]; !known && strings.Contains(name, "/") {
			continue
		}
		if err := root.Symlink(target, name); err != nil && !taken(err) {
			return err
		}
	}
	for name, d := range s.Dirs {
		modified := time.Unix(0, d.Modified)
		// The owner must be able to move and delete the copy.
		if err := errors.Join(root.Chmod(name, d.Mode.Perm()|0o700), root.Chtimes(name, modified, modified)); err != nil {
			return err
		}
	}
	return nil
}

func (rd *reader) restoreFile(ctx context.Context, from state, it item, root *os.Root) error {
	Progress(ctx, readPatience)
	if err := root.MkdirAll(path.Dir(it.name), 0o755); err != nil {
		return fmt.Errorf("%w: %w", ErrWrite, err)
	}
	to, err := root.OpenFile(it.name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrWrite, err)
	}
	switch {
	case it.size == 0:
	case it.Dropped || it.Content.Digest.IsZero():
		err = rd.copyByPath(ctx, from, it, to)
	default:
		err = rd.copyChunks(ctx, from.node, it.Content, io.MultiWriter(writer{to}, ProgressWriter{ctx}))
	}
	if err != nil {
		return errors.Join(err, to.Close())
	}
	if err := errors.Join(to.Truncate(it.size), to.Chmod(it.Mode.Perm()), to.Close(), root.Chtimes(it.name, it.Modified, it.Modified)); err != nil {
		return fmt.Errorf("%w: %w", ErrWrite, err)
	}
	return nil
}

// copyByPath copies an original file, or one that the source has evicted. A local file is cloned
// copy-on-write if the file system supports it.
func (rd *reader) copyByPath(ctx context.Context, from state, it item, to *os.File) error {
	var f *runs.Reader
	var err error
	if it.Dropped {
		f, err = rd.Open(ctx, from.Run, it.Path)
	} else {
		f, err = rd.openAt(ctx, from.node, from.Run, it.Path)
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if !from.loose && (f.Size != it.Content.Size || !f.Modified.Equal(it.Modified)) {
		return runs.ErrChanged
	}
	if own, is := f.Content.(section); is && from.Run.Node == rd.topo.self && unix.IoctlFileClone(int(to.Fd()), int(own.file.Fd())) == nil {
		return nil
	}
	_, err = io.CopyN(io.MultiWriter(writer{to}, ProgressWriter{ctx}), &contextReader{ctx, f}, it.size)
	return err
}

// copyChunks writes content from a machine's store, and verifies every chunk.
func (rd *reader) copyChunks(ctx context.Context, node string, c store.Content, to io.Writer) error {
	parts := []store.Part{{Digest: c.Digest, Size: int(c.Size)}}
	if c.List {
		list, err := rd.chunksAt(ctx, node, []Digest{c.Digest})
		if err != nil {
			return err
		}
		if parts, err = store.DecodeParts(list[0], c.Size); err != nil {
			return err
		}
	}
	for some := range slices.Chunk(parts, chunksAtOnce) {
		chunks, err := rd.chunksAt(ctx, node, store.Digests(some))
		if err != nil {
			return err
		}
		for _, data := range chunks {
			if _, err := to.Write(data); err != nil {
				return err
			}
		}
	}
	return nil
}

func (rd *reader) chunksAt(ctx context.Context, node string, digests []Digest) ([][]byte, error) {
	contents := make([][]byte, len(digests))
	if node == rd.topo.self {
		for i, d := range digests {
			var err error
			if contents[i], err = rd.store.Get(d); err != nil {
				return nil, err
			}
		}
		return contents, context.Cause(ctx)
	}
	return contents, rd.topo.peers.with(ctx, node, func(l *link) error {
		if err := l.put(question{Ask: askChunks, Digests: digests}); err != nil {
			return err
		}
		for i, d := range digests {
			data, err := l.expect(frameChunks, nil)
			if err != nil {
				return err
			}
			chunks, err := decodeChunks(data)
			if err != nil || len(chunks) != 1 || chunks[0].Digest != d {
				return fmt.Errorf("receive from node %s: %w", node, store.ErrDamaged)
			}
			if contents[i], err = rd.store.Check(chunks[0], nil); err != nil {
				return err
			}
		}
		_, err := l.expect(frameAnswer, nil)
		return err
	})
}
