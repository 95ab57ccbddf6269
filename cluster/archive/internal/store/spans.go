package store

import (
	"fmt"
	"io"
	"io/fs"
	"slices"
)

// Span is a chunk and its position in a file.
type Span struct {
	Part
	Offset int64
}

// Spans returns the positions of the consecutive chunks of a file.
func Spans(parts []Part) []Span {
	spans := make([]Span, len(parts))
	offset := int64(0)
	for i, p := range parts {
		spans[i] = Span{p, offset}
		offset += int64(p.Size)
	}
	return spans
}

// Has reports whether all chunks of some content are here. If so, they stay while pins are held.
// pins may be nil.
func (s *Store) Has(c Content, pins *Pins) bool {
	here := func(digests ...Digest) bool {
		lacks, err := s.Lacks(digests, pins)
		return err == nil && !slices.Contains(lacks, true)
	}
	if c.List && !here(c.Digest) {
		return false
	}
	parts, err := s.Parts(c)
	for some := range slices.Chunk(parts, 256) {
		if !here(Digests(some)...) {
			return false
		}
	}
	return err == nil
}

// Chunks returns stored chunks, verified and ready to be sent.
func (s *Store) Chunks(_ Content, spans []Span, _ *[]byte) (chunks []Chunk, err error) {
	chunks = make([]Chunk, len(spans))
	for i, span := range spans {
		if chunks[i], err = s.Checked(span.Digest); err != nil {
			return nil, err
		}
	}
	return chunks, nil
}

// ChunksOf is like Chunks for a file outside the store, which it does not verify. The chunks use
// buf.
func (s *Store) ChunksOf(f io.ReaderAt, spans []Span, buf *[]byte) ([]Chunk, error) {
	total := 0
	for _, span := range spans {
		if span.Size <= 0 || span.Size > MaxChunk {
			return nil, fmt.Errorf("read a chunk of %d bytes: %w", span.Size, fs.ErrInvalid)
		}
		total += span.Size
	}
	*buf = grow(*buf, total)
	free := *buf
	chunks := make([]PieceChunk, len(spans))
	for i, span := range spans {
		if n, err := f.ReadAt(free[:span.Size], span.Offset); n < span.Size {
			return nil, fmt.Errorf("read a chunk: %w", err)
		}
		chunks[i] = PieceChunk{span.Digest, free[:span.Size]}
		free = free[span.Size:]
	}
	return s.Pack(chunks, slices.Repeat([]bool{true}, len(chunks))), nil
}

// ReadSpan reads one chunk of a file outside the store into buf, and verifies it.
func (s *Store) ReadSpan(f io.ReaderAt, span Span, buf *[]byte) ([]byte, error) {
	*buf = grow(*buf, span.Size)
	if n, err := f.ReadAt(*buf, span.Offset); n < span.Size {
		return nil, fmt.Errorf("read a chunk: %w", err)
	}
	return s.Check(Chunk{Digest: span.Digest, Size: span.Size, Stored: *buf}, nil)
}

// Contents returns the content of each entry.
func Contents(entries []Entry) []Content {
	contents := make([]Content, len(entries))
	for i, e := range entries {
		contents[i] = e.Content
	}
	return contents
}
