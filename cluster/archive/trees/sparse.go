package trees

import (
	"bytes"
	"errors"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// holeSize is the unit in which the zeros of a sparse file become holes.
const holeSize = 4096

var (
	zeros     [PieceSize]byte
	zeroBlock = sync.OnceValue(func() store.Digest { return store.Sum(zeros[:]) })
)

func isZero(data []byte) bool       { return bytes.Equal(data, zeros[:len(data)]) }
func isSparse(st *unix.Stat_t) bool { return st.Blocks*512 < st.Size }

// isHole reports whether a block of the file is one hole.
func (e *entry) isHole(block store.Digest) bool {
	return e.holes > 0 && e.isLarge() && block == zeroBlock()
}

// hashBlock sets f.digest to that of a block, and counts its holes. It judges them by their
// content, because a compressed file also looks sparse.
func (f *found) hashBlock(fd int, block []byte, offset int64) error {
	if f.sparse && len(block) == PieceSize {
		data, err := unix.Seek(fd, offset, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) || (err == nil && data >= offset+PieceSize) {
			f.digest = zeroBlock()
			f.holes += PieceSize
			return nil
		}
	}
	if err := readFull(fd, block, offset); err != nil {
		return err
	}
	f.digest = store.Sum(block)
	for page := range slices.Chunk(block, holeSize) {
		if f.sparse && isZero(page) {
			f.holes += int64(len(page))
		}
	}
	return nil
}

// writeContent writes a part of a new file. A sparse file gets holes for its zeros, and its size.
func writeContent(fd int, e *entry, data []byte, offset int64) error {
	if e.holes == 0 {
		return writeAll(fd, data, offset)
	}
	for start := 0; start < len(data); {
		end := start
		for end < len(data) && !isZero(data[end:min(end+holeSize, len(data))]) {
			end = min(end+holeSize, len(data))
		}
		if err := writeAll(fd, data[start:end], offset+int64(start)); err != nil {
			return err
		}
		start = end + holeSize
	}
	return unix.Ftruncate(fd, e.size)
}
