package envtree

import (
	"bytes"
	"fmt"
	"io"
	"slices"
)

// patch is a change to a binary file that keeps its size.
type patch struct {
	offset int64
	data   []byte
}

const (
	// placeholder is the length of the prefix with which conda's packages are built. The installer
	// shortens it in each C string, and pads the string with as many zeros as it has removed.
	placeholder = 255
	// maxPadded is the length of a string with its padding that is examined.
	maxPadded = 64 << 10
)

// binaryPatches returns the changes that move the prefixes in a binary file of a conda environment.
// It recognizes the installer's strings by their padding, since micromamba does not record which
// files have any. Other strings cannot grow and are left alone.
func (w *writer) binaryPatches(f io.ReaderAt, size int64) ([]patch, error) {
	var patches []patch
	for offset := int64(0); offset < size; {
		chunk := w.buf[:min(size-offset, chunkSize)]
		if _, err := f.ReadAt(chunk, offset); err != nil {
			return nil, err
		}
		// Strings that start after limit are examined with the next chunk.
		limit := len(chunk)
		if offset+int64(limit) < size {
			limit -= maxPadded
		}
		at := 0
		for at < limit {
			i := w.firstName(chunk[at:])
			if i < 0 || at+i >= limit {
				break
			}
			at += i
			data, length, err := w.movePadded(chunk[at:min(len(chunk), at+maxPadded)])
			if err != nil {
				return nil, err
			}
			if data != nil {
				patches = append(patches, patch{offset + int64(at), data})
			}
			at += length
		}
		offset += int64(max(at, limit))
	}
	return patches, nil
}

// firstName returns the position of the first name of a prefix in data, or -1.
func (r *Relocation) firstName(data []byte) int {
	first := -1
	for _, n := range r.names {
		if i := bytes.Index(data, []byte(n[0])); i >= 0 && (first < 0 || i < first) {
			first = i
			data = data[:min(len(data), i+len(r.names[0][0]))]
		}
	}
	return first
}

// movePadded returns the replacement of the C string that data starts with, or nil if it has no
// padding, and the string's length.
func (r *Relocation) movePadded(data []byte) (moved []byte, length int, err error) {
	text, rest, terminated := bytes.Cut(data, []byte{0})
	moved, replaced := r.replace(text)
	room := 0
	for _, n := range replaced {
		room += placeholder - n
	}
	if !terminated || room <= 0 || len(rest) < room || slices.ContainsFunc(rest[:room], func(c byte) bool { return c != 0 }) {
		return nil, len(text), nil
	}
	if len(moved) > len(text)+room {
		return nil, 0, fmt.Errorf("conda's programs need a prefix of at most %d bytes; start the node with a shorter --data path", placeholder)
	}
	return append(moved, make([]byte, len(text)+room-len(moved))...), len(text), nil
}
