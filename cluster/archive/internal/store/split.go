package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"golang.org/x/sync/errgroup"
)

// Piece is some MB of content in whole chunks. Free it when its bytes are no longer needed.
type Piece struct {
	Chunks []PieceChunk
	buf    []byte
	store  *Store
}

// PieceChunk is a chunk whose content is still in memory.
type PieceChunk struct {
	Digest  Digest
	Content []byte
}

// Pieces of all who read at once; together they take 15 MB at most.
const (
	pieceSize = 1 << 20
	maxPieces = 10
)

// Free gives the memory to the next piece.
func (p *Piece) Free() {
	if p.buf != nil {
		p.store.buffers <- p.buf
		p.buf, p.Chunks = nil, nil
	}
}

// Split reads content once, cuts it and hashes it, and gives it to each in order; the three go on at the same time. each owns its pieces and must free
// them sooner or later, while it holds two others at most: there are only so many.
func (s *Store) Split(ctx context.Context, from io.Reader, each func(*Piece) error) error {
	small, from, err := s.readSmall(from)
	if err != nil {
		return err
	}
	if small != nil {
		return each(small)
	}
	g, ctx := errgroup.WithContext(ctx)
	cut, hashed := make(chan *Piece, 2), make(chan *Piece, 2)
	g.Go(func() error {
		Quietly()
		defer close(cut)
		return s.slice(ctx, from, func(p *Piece) error { return p.pass(ctx, cut) })
	})
	g.Go(func() error {
		Quietly()
		defer close(hashed)
		for p := range cut {
			for i := range p.Chunks {
				p.Chunks[i].Digest = s.codec.sum(p.Chunks[i].Content)
			}
			if err := p.pass(ctx, hashed); err != nil {
				return err
			}
		}
		return nil
	})
	g.Go(func() error {
		for p := range hashed {
			if err := each(p); err != nil {
				return err
			}
		}
		return nil
	})
	err = g.Wait()
	for _, left := range []chan *Piece{cut, hashed} { // closed by now
		for p := range left {
			p.Free()
		}
	}
	return err
}

// readSmall gives content that is less than a chunk as one hashed piece, and else a reader of all of it. Most files of short runs are so
// small that threads and a large buffer would cost more than the work.
func (s *Store) readSmall(from io.Reader) (*Piece, io.Reader, error) {
	head, err := io.ReadAll(io.LimitReader(from, MinChunk))
	switch {
	case err != nil:
		return nil, nil, fmt.Errorf("read content: %w", err)
	case len(head) == MinChunk:
		return nil, io.MultiReader(bytes.NewReader(head), from), nil
	case len(head) == 0:
		return &Piece{}, nil, nil
	}
	return &Piece{Chunks: []PieceChunk{{s.codec.sum(head), head}}}, nil, nil
}

// pass hands a piece over, or frees it when ctx ends first.
func (p *Piece) pass(ctx context.Context, to chan<- *Piece) error {
	select {
	case to <- p:
		return nil
	case <-ctx.Done():
		p.Free()
		return context.Cause(ctx)
	}
}

// slice reads from into pieces. The chunk that a piece cuts through begins the next one.
func (s *Store) slice(ctx context.Context, from io.Reader, pass func(*Piece) error) error {
	var rest []byte
	for last := false; !last; {
		var buf []byte
		select {
		case buf = <-s.buffers:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if buf == nil {
			buf = make([]byte, pieceSize+MaxChunk)
		}
		p := &Piece{buf: buf, store: s}
		n := copy(buf, rest)
		read, err := io.ReadFull(from, buf[n:n+pieceSize])
		if last = errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF); err != nil && !last {
			p.Free()
			return fmt.Errorf("read content: %w", err)
		}
		todo := buf[:n+read]
		for len(todo) > 0 {
			k := cut(todo, last)
			if k == 0 {
				break
			}
			p.Chunks = append(p.Chunks, PieceChunk{Content: todo[:k]})
			todo = todo[k:]
		}
		rest = append(rest[:0], todo...)
		if err := pass(p); err != nil {
			return err
		}
	}
	return nil
}

// Write keeps content and says how to find it again. What is here already is not written a second time.
func (s *Store) Write(ctx context.Context, from io.Reader, pins *Pins) (Content, error) {
	return s.write(ctx, &Lister{}, from, pins)
}

// write stores content that follows the chunks in list.
func (s *Store) write(ctx context.Context, list *Lister, from io.Reader, pins *Pins) (Content, error) {
	err := s.Split(ctx, from, func(p *Piece) error {
		defer p.Free()
		lacks, err := s.Lacks(list.Add(p), pins)
		if err != nil {
			return err
		}
		return s.Put(pins, s.Pack(p.Chunks, lacks)...)
	})
	if err != nil {
		return Content{}, err
	}
	content, _, err := s.End(list, pins)
	return content, err
}

// Name gives what Write would, and keeps only the list of the chunks. Whoever calls it waits for the answer, so it is in nobody's way and yields to nobody.
func (s *Store) Name(ctx context.Context, from io.Reader, pins *Pins) (Content, error) {
	var list Lister
	small, from, err := s.readSmall(from)
	if small != nil {
		list.Add(small)
	} else if err == nil {
		err = s.slice(ctx, from, func(p *Piece) error {
			defer p.Free()
			for i := range p.Chunks {
				p.Chunks[i].Digest = s.codec.sum(p.Chunks[i].Content)
			}
			list.Add(p)
			return nil
		})
	}
	if err != nil {
		return Content{}, err
	}
	content, _, err := s.End(&list, pins)
	if errors.Is(err, errLongList) {
		err = nil // it has a name all the same
	}
	return content, err
}

// Pack gives those chunks of a piece that are wanted as they are stored and sent: compressed, if a look at the first says that it helps.
func (s *Store) Pack(chunks []PieceChunk, wanted []bool) []Chunk {
	packed := make([]Chunk, 0, len(chunks))
	shrinks := false
	for i, c := range chunks {
		if !wanted[i] {
			continue
		}
		if len(packed) == 0 {
			shrinks = s.codec.shrinks(c.Content)
		}
		packed = append(packed, s.codec.pack(c.Digest, c.Content, shrinks))
	}
	return packed
}

var errLongList = errors.New("the limit is about 100 GB")

// Lister collects the chunks of a file. Its zero value is ready.
type Lister struct {
	parts []Part
	size  int64
}

// Add notes the next chunks, and gives their digests.
func (l *Lister) Add(p *Piece) []Digest {
	for _, c := range p.Chunks {
		l.parts = append(l.parts, Part{c.Digest, len(c.Content)})
		l.size += int64(len(c.Content))
	}
	return Digests(l.parts[len(l.parts)-len(p.Chunks):])
}

// End gives the content that was listed and, if it has several chunks, the one that holds their list. That is kept here.
func (s *Store) End(l *Lister, pins *Pins) (Content, []Chunk, error) {
	switch len(l.parts) {
	case 0:
		return Content{}, nil, nil
	case 1:
		return Content{Digest: l.parts[0].Digest, Size: l.size}, nil, nil
	}
	data := encodeParts(l.parts)
	c := Chunk{Digest: Sum(data), Size: len(data), Stored: data}
	content := Content{Digest: c.Digest, Size: l.size, List: true}
	if len(data) > MaxList {
		return content, nil, fmt.Errorf("a file of %d bytes: %w", l.size, errLongList)
	}
	return content, []Chunk{c}, s.Put(pins, c)
}
