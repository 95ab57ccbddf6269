package read

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/deveronica/cvlab/cluster/runs"
)

// maxFailovers is how many other copies one read tries.
const maxFailovers = 3

// Open implements Archive.Open.
func (rd *Reader) Open(ctx context.Context, run runs.Ref, path string) (*runs.Reader, error) {
	first, err := rd.open(ctx, run, path)
	if err != nil || !first.Final || !isCopy(first.Version) {
		return first, err
	}
	f := &failover{current: first, reopen: func() (*runs.Reader, error) { return rd.open(ctx, run, path) }}
	content := struct {
		*io.SectionReader
		io.Closer
	}{io.NewSectionReader(f, 0, first.Size), f}
	return &runs.Reader{File: first.File, Version: first.Version, Content: content}, nil
}

// failover continues to read a final file from another copy if one turns out to be damaged, or is
// evicted meanwhile.
type failover struct {
	mu      sync.Mutex
	current *runs.Reader
	reopen  func() (*runs.Reader, error)
}

// ReadAt implements io.ReaderAt.
func (f *failover) ReadAt(p []byte, at int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for tries := 0; ; tries++ {
		n, err := f.current.ReadAt(p, at)
		if n == len(p) || tries == maxFailovers {
			return n, err
		}
		next, oerr := f.reopen()
		if oerr != nil {
			return n, oerr
		}
		if next.Size != f.current.Size || !next.Modified.Equal(f.current.Modified) {
			return n, errors.Join(err, next.Close())
		}
		f.current.Close()
		f.current = next
	}
}

// Close implements io.Closer.
func (f *failover) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.current.Close()
}
