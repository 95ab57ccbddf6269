package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// ErrWrite is wrapped by errors at the destination of a copy. They imply nothing about the source.
var ErrWrite = errors.New("the copy could not be written")

// refOf returns the Ref of the attempt that published a checkpoint.
func refOf(k fsm.Checkpoint) runs.Ref {
	return runs.Ref{Token: k.Token, Experiment: k.Experiment, Attempt: k.Attempt, Node: k.Node}
}

// Fetch implements Archive.Fetch.
func (rd *reader) Fetch(ctx context.Context, k fsm.Checkpoint, into string) error {
	var errs []error
	err := rd.topo.ask(ctx, refOf(k), func(node string) (bool, error) {
		err := rd.fetchFrom(ctx, node, k, into)
		if err == nil || errors.Is(err, ErrWrite) || ctx.Err() != nil {
			errs = []error{err}
			return true, nil
		}
		errs = append(errs, err)
		if err := os.RemoveAll(into); err != nil { // the next source starts from scratch
			errs = []error{fmt.Errorf("%w: %w", ErrWrite, err)}
			return true, nil
		}
		return false, err
	})
	if err == nil || len(errs) > 0 {
		err = errors.Join(errs...)
	}
	if err != nil {
		return fmt.Errorf("copy checkpoint %d of attempt %s: %w", k.Seq, k.Token, err)
	}
	return nil
}

func (rd *reader) fetchFrom(ctx context.Context, node string, k fsm.Checkpoint, into string) error {
	m, err := rd.manifestAt(ctx, node, k)
	if err != nil {
		return err
	}
	if err := os.Mkdir(into, 0o755); err != nil {
		return fmt.Errorf("%w: %w", ErrWrite, err)
	}
	root, err := os.OpenRoot(into)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrWrite, err)
	}
	defer root.Close()
	sum := Summed(SumSHA256)
	if m.Version == 2 {
		sum = rd.SumContent
	}
	for _, f := range m.Files {
		from, err := rd.publishedAt(ctx, node, k, f)
		if err == nil {
			err = errors.Join(fetchFile(ctx, root, path.Base(m.Path)+strings.TrimPrefix(f.Path, m.Path), f, from, sum), from.Close())
		}
		if err != nil {
			return fmt.Errorf("%s: %w", f.Path, err)
		}
	}
	return nil
}

// manifestAt reads a checkpoint's manifest from the given machine.
func (rd *reader) manifestAt(ctx context.Context, node string, k fsm.Checkpoint) (Manifest, error) {
	f, err := rd.openAt(ctx, node, refOf(k), ManifestPath(k.Seq))
	if err != nil {
		return Manifest{}, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, MaxManifest+1))
	if err != nil {
		return Manifest{}, fmt.Errorf("read the manifest: %w", err)
	}
	return DecodeManifest(data, k)
}

// publishedAt opens a checkpoint's file on the given machine, preferring the version that was
// retained when it was published.
func (rd *reader) publishedAt(ctx context.Context, node string, k fsm.Checkpoint, f ManifestFile) (*runs.Reader, error) {
	from, err := rd.openAt(ctx, node, refOf(k), KeptPath(k.Seq, f.Path))
	if err != nil {
		from, err = rd.openAt(ctx, node, refOf(k), f.Path)
	}
	if err != nil {
		return nil, err
	}
	if from.Size != int64(f.Size) {
		return nil, errors.Join(fmt.Errorf("%w: it has %d bytes, not %d", ErrDamaged, from.Size, f.Size), from.Close())
	}
	return from, nil
}

// fetchFile copies one file and verifies the copy. A local file is cloned copy-on-write if the
// filesystem supports it.
func fetchFile(ctx context.Context, root *os.Root, name string, f ManifestFile, original *runs.Reader, sum Summed) error {
	if err := root.MkdirAll(path.Dir(name), 0o755); err != nil {
		return fmt.Errorf("%w: %w", ErrWrite, err)
	}
	to, err := root.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrWrite, err)
	}
	from, into := io.Reader(original), io.MultiWriter(writer{to}, ProgressWriter{ctx})
	if own, is := original.Content.(section); is && unix.IoctlFileClone(int(to.Fd()), int(own.file.Fd())) == nil {
		from, into = to, ProgressWriter{ctx} // verify the clone, not the original
	}
	copied, err := sum(ctx, io.TeeReader(&contextReader{ctx, io.LimitReader(from, int64(f.Size)+1)}, into))
	if err != nil {
		return errors.Join(err, to.Close())
	}
	if err := to.Close(); err != nil {
		return fmt.Errorf("%w: %w", ErrWrite, err)
	}
	if copied.Path = f.Path; copied != f {
		return fmt.Errorf("%w: the content of its %d bytes differs", ErrDamaged, copied.Size)
	}
	return nil
}

// writer wraps write errors in ErrWrite.
type writer struct{ f *os.File }

// Write implements io.Writer.
func (w writer) Write(p []byte) (int, error) {
	n, err := w.f.Write(p)
	if err != nil {
		err = fmt.Errorf("%w: %w", ErrWrite, err)
	}
	return n, err
}
