package read

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// maxFailovers is how many other copies one read tries.
const maxFailovers = 3

// Open implements Archive.Open.
func (rd *Reader) Open(ctx context.Context, run runs.Ref, path string) (*runs.Reader, error) {
	first, err := rd.open(ctx, run, path)
	if err != nil {
		return nil, err
	}
	f := &failover{current: first, reopen: func() (*runs.Reader, error) { return rd.open(ctx, run, path) }}
	content := struct {
		*io.SectionReader
		io.Closer
	}{io.NewSectionReader(f, 0, first.Size), f}
	f.outer = &runs.Reader{File: first.File, Version: first.Version, Content: content}
	return f.outer, nil
}

// failover continues to read a file from another copy if one turns out to be damaged, or if a final
// one becomes unavailable.
type failover struct {
	mu      sync.Mutex
	current *runs.Reader
	reopen  func() (*runs.Reader, error)
	// outer has the Version of current, for callers that open the file again to see if it changed.
	outer *runs.Reader
}

// ReadAt implements io.ReaderAt.
func (f *failover) ReadAt(p []byte, at int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for tries := 0; ; tries++ {
		n, err := f.current.ReadAt(p, at)
		replaceable := f.current.Final || errors.Is(err, store.ErrDamaged)
		if n == len(p) || !replaceable || tries == maxFailovers {
			return n, err
		}
		next, oerr := f.reopen()
		if oerr != nil {
			return n, oerr
		}
		rewritten := !isCopy(f.current.Version) && !isCopy(next.Version)
		if rewritten || next.Size != f.current.Size || !next.Modified.Equal(f.current.Modified) {
			return n, errors.Join(err, next.Close())
		}
		f.current.Close()
		f.current = next
		f.outer.Version = next.Version
	}
}

// Close implements io.Closer.
func (f *failover) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.current.Close()
}
