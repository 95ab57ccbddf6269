package snapshot

import (
	"errors"
	"fmt"
	"io"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// Mark tells whether a growing file is still the one that was copied: its size then, and a digest
// of its first 4 KiB and the last 32 KiB before that size. A file that is written anew under the
// same name, as cvlab-kit does with its CSV, differs in one of them.
type Mark struct {
	Size   int64        `json:"size"`
	Digest store.Digest `json:"digest"`
}

// MarkOf returns the mark of the first size bytes of a file.
func MarkOf(f io.ReaderAt, size int64) (Mark, error) {
	const first, last = 4 << 10, 32 << 10
	buf := make([]byte, min(size, first+last))
	var err error
	if size <= first+last {
		_, err = f.ReadAt(buf, 0)
	} else if _, err = f.ReadAt(buf[:first], 0); err == nil {
		_, err = f.ReadAt(buf[first:], size-last)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return Mark{}, fmt.Errorf("read a growing file: %w", err)
	}
	return Mark{size, store.Sum(buf)}, nil
}
