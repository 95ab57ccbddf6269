package restore

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/progress"
	"github.com/deveronica/cvlab/cluster/archive/internal/publish"
	"github.com/deveronica/cvlab/cluster/archive/internal/read"
	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

const (
	// filesAtOnce hides the round trips of small files.
	filesAtOnce = 4
	// chunksAtOnce is how many chunks one request fetches, about 4 MB.
	chunksAtOnce = 32
)

// ErrWrite is wrapped by errors at the destination of a copy. They imply nothing about the source.
var ErrWrite = errors.New("the copy could not be written")

var errDiffers = errors.New("the content differs")

func writeError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrWrite, err)
}

// file is one file to restore.
type file struct {
	store.Entry
	// names are its paths in the run, by which it is read if no machine has its chunks.
	names []string
	// sha256 replaces the digest in the oldest published checkpoints.
	sha256 string
	// unchecked asks to leave the file out if it turns out to be truncated.
	unchecked, truncated bool
}

// writer fills one directory.
type writer struct {
	*Restorer
	run   runs.Ref
	view  plan.View // may be empty
	local *catalog.Holdings
	root  *os.Root
}

// writeAll replaces the directory into. After an error, nothing of it is left.
func (w *writer) writeAll(ctx context.Context, into string, files []file, shape snapshot.Shape) (err error) {
	if w.local, err = w.Catalog.Load(catalog.Scope{Experiment: w.run.Experiment}); err != nil {
		return err
	}
	if err = errors.Join(os.RemoveAll(into), os.MkdirAll(into, 0o755)); err == nil {
		w.root, err = os.OpenRoot(into)
	}
	if err != nil {
		return writeError(err)
	}
	defer w.root.Close()
	var reporting sync.Mutex
	g, work := errgroup.WithContext(progress.With(ctx, func(quiet time.Duration) {
		reporting.Lock()
		defer reporting.Unlock()
		progress.Report(ctx, quiet)
	}))
	g.SetLimit(filesAtOnce)
	for i := 0; i < len(files) && work.Err() == nil; i++ {
		g.Go(func() error { return w.writeFile(work, &files[i]) })
	}
	if err = cmp.Or(g.Wait(), context.Cause(ctx)); err == nil {
		err = writeError(errors.Join(w.setTimes(files), addLayers(w.root, shape.Layers), createShape(w.root, shape)))
	}
	if err != nil {
		return errors.Join(err, writeError(os.RemoveAll(into)))
	}
	return nil
}

// setTimes goes from the oldest file to the newest, because programs also sort by change time.
func (w *writer) setTimes(files []file) (first error) {
	slices.SortStableFunc(files, func(a, b file) int { return a.Modified.Compare(b.Modified) })
	for _, f := range files {
		name := runs.UnescapePath(f.Path)
		var err error
		if f.truncated {
			err = w.root.Remove(name)
		} else {
			err = w.root.Chtimes(name, f.Modified, f.Modified)
		}
		first = cmp.Or(first, err)
		if f.Content.List {
			if info, err := w.root.Lstat(name); err == nil {
				w.Archiver.Restored(info, f.Content)
			}
		}
	}
	return first
}

func (w *writer) writeFile(ctx context.Context, f *file) error {
	progress.Report(ctx, read.Timeout)
	name := runs.UnescapePath(f.Path)
	if err := w.root.MkdirAll(path.Dir(name), 0o755); err != nil {
		return writeError(err)
	}
	to, err := w.root.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return writeError(err)
	}
	if f.Content.Size > 0 {
		if err := w.fill(ctx, f, destination{to}); err != nil {
			return errors.Join(fmt.Errorf("%s: %w", f.Path, err), to.Close())
		}
	}
	err = to.Truncate(f.Content.Size) // it may end in a hole
	if f.unchecked {
		_, f.truncated = w.Catalog.Classifier.Check(f.Path, to, f.Content.Size)
	}
	return writeError(errors.Join(err, to.Chmod(f.Mode.Perm()), to.Close()))
}

// fill takes the content of a file from the cheapest source that has it intact.
func (w *writer) fill(ctx context.Context, f *file, to destination) error {
	if !f.Content.Digest.IsZero() {
		if plain := w.local.OpenPlain(f.Content); plain != nil {
			defer plain.Close()
			if err := w.copyWhole(ctx, f, plain.Section, to); settles(ctx, err) {
				return err
			}
			progress.Report(ctx, progress.ReadingTime(f.Content.Size))
			w.local.Recheck(ctx, f.Content)
		}
		if err := w.copyChunks(ctx, f.Content, to); settles(ctx, err) {
			return err
		}
	}
	return w.byPath(ctx, f.names, func(from *runs.Reader) error {
		byTime := f.Content.Digest.IsZero() && f.sha256 == "" && !f.unchecked
		sizeDiffers := from.Size < f.Content.Size || (from.Size > f.Content.Size && !f.unchecked)
		if sizeDiffers || (byTime && !from.Modified.Equal(f.Modified)) {
			return errDiffers
		}
		return w.copyWhole(ctx, f, from.Content, to)
	})
}

// byPath opens a file under each of its names on one machine after the other, until use accepts it.
func (w *writer) byPath(ctx context.Context, names []string, use func(*runs.Reader) error) error {
	var result error
	err := w.Topo.Ask(ctx, w.run, func(node string) (done bool, err error) {
		for _, name := range names {
			var from *runs.Reader
			if from, err = w.Reader.OpenAt(ctx, node, w.run, name); err == nil {
				result = errors.Join(use(from), from.Close())
				if settles(ctx, result) {
					return true, nil
				}
			}
		}
		return false, err
	})
	return cmp.Or(result, err)
}

// copyWhole copies a file and verifies the copy. A local file is cloned if the file system can.
func (w *writer) copyWhole(ctx context.Context, f *file, source runs.Content, to destination) (err error) {
	if err := to.reset(); err != nil {
		return err
	}
	from := io.TeeReader(io.LimitReader(source, f.Content.Size), io.NewOffsetWriter(to, 0))
	if own, is := source.(rundir.Section); is && own.Whole() && unix.IoctlFileClone(int(to.Fd()), int(own.File.Fd())) == nil {
		from = io.NewSectionReader(to, 0, f.Content.Size)
	}
	from = io.TeeReader(store.WithContext(ctx, from), progress.Writer{Ctx: ctx})
	var got publish.ManifestFile
	switch {
	case f.sha256 != "":
		got, err = publish.SumSHA256(ctx, from)
	case f.Content.Digest.IsZero():
		_, err = io.CopyN(io.Discard, bufio.NewReaderSize(from, int(min(f.Content.Size, 1<<20))), f.Content.Size)
		return err
	default:
		got, err = publish.SumContent(ctx, w.Catalog.Store, from)
	}
	if got.Content() == f.Content && got.SHA256 == f.sha256 {
		return nil
	}
	return cmp.Or(err, errDiffers)
}

// copyChunks writes the chunks that are in this machine's store, and fetches the others. It stores
// those too if there is room, where the new attempt's first snapshot and further restores find
// them.
func (w *writer) copyChunks(ctx context.Context, c store.Content, to destination) error {
	if err := to.reset(); err != nil {
		return err
	}
	var nodes []string
	for _, m := range w.view.Holders(c) {
		nodes = append(nodes, m.ID)
	}
	if len(nodes) == 0 {
		nodes = w.Topo.Places(w.run)
	}
	nodes = slices.DeleteFunc(nodes, func(node string) bool { return node == w.Topo.Self })
	fetch := func(q peer.Request, receive func(int, store.Chunk, []byte) error) error {
		for ; len(nodes) > 0; nodes = nodes[1:] {
			err := w.Topo.Pool.With(ctx, nodes[0], func(l *peer.Link) error {
				l.Patience = read.Timeout
				return w.Transport.Fetch(ctx, l, q, receive)
			})
			if settles(ctx, err) {
				return err
			}
		}
		return store.ErrMissing
	}
	pins := w.Catalog.Store.Pin()
	defer pins.Release()
	cache := func(chunk store.Chunk) {
		if w.Space.Take(int64(len(chunk.Stored)), plan.Extra) {
			_ = w.Catalog.Store.Put(pins, chunk) // only saves a later transfer
		}
	}
	parts, err := w.Catalog.Store.Parts(c)
	if err != nil {
		err = fetch(peer.Request{Digests: []store.Digest{c.Digest}}, func(_ int, chunk store.Chunk, list []byte) (err error) {
			cache(chunk)
			parts, err = store.DecodeParts(list, c.Size)
			return err
		})
	}
	for spans := range slices.Chunk(store.Spans(parts), chunksAtOnce) {
		q := peer.Request{Experiment: w.run.Experiment, Content: c}
		for _, span := range spans {
			if data, gerr := w.Catalog.Store.Get(span.Digest); gerr != nil {
				q.Spans, q.Digests = append(q.Spans, span), append(q.Digests, span.Digest)
			} else if _, err := to.WriteAt(data, span.Offset); err != nil {
				return err
			}
		}
		progress.Report(ctx, read.Timeout)
		if len(q.Spans) > 0 {
			err = fetch(q, func(i int, chunk store.Chunk, data []byte) error {
				cache(chunk)
				_, err := to.WriteAt(data, q.Spans[i].Offset)
				return err
			})
		}
		if err = cmp.Or(err, context.Cause(ctx)); err != nil {
			break
		}
	}
	return err
}
