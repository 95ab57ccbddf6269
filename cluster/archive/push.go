package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/archive/internal/wire"
)

// transport provides senders over pooled connections, under one rate limit.
type transport struct {
	peers *peers
	limit *wire.Limiter
	store *store.Store
}

// sender brings content to one other machine.
type sender struct {
	store *store.Store
	limit *wire.Limiter
	link  *link
	pins  *store.Pins
	sent  int64 // bytes
	// noTails and released are what the other machine has answered to begin and to the last commit.
	noTails, released bool
}

// send lends a sender to one machine. A connection costs more than the copy of a small run, so it is kept for the next one. do is called
// again if a kept connection had died.
func (tr *transport) send(ctx context.Context, node string, do func(*sender) error) error {
	var result error
	err := tr.peers.with(ctx, node, func(l *link) error {
		if l.heard > 0 && time.Since(l.idleSince) > time.Second { // its machine may be gone, which a dial would tell sooner than a transfer
			l.patience = dialPatience
			if _, err := l.ask(question{Ask: askTailed}); err != nil {
				return err
			}
			l.patience = 0
		}
		s := &sender{store: tr.store, limit: tr.limit, link: l, pins: tr.store.Pin()}
		defer s.pins.Release()
		heard := l.heard
		switch result = do(s); {
		case result != nil && l.heard == heard && !errors.Is(result, fs.ErrNotExist) && !errors.Is(result, fs.ErrInvalid):
			return result
		case result != nil:
			return errUsedUp // answers may still be on their way
		}
		if l.patience = 0; s.released {
			return nil
		}
		if _, err := l.ask(question{Ask: askEnd}); err != nil {
			return errUsedUp // an older program ends a transfer only with its connection
		}
		return nil
	})
	if errors.Is(err, errUsedUp) {
		return result
	}
	return err
}

// ahead is how many pieces have been asked about while an earlier one is sent: the way there and back costs nothing then.
const ahead = 2

// When freshFrom pieces in a row were lacking as a whole, the content is most likely new, and only every askEvery-th piece is asked about: on a busy machine
// each answer costs the time until the other end gets a processor.
const (
	freshFrom = 3
	askEvery  = 16
)

// askFrom is the size in bytes below which sending a file costs less than asking whether it is lacking.
const askFrom = 1 << 10

// stream reads content once, and sends what the other machine lacks while the rest is read and hashed.
func (s *sender) stream(ctx context.Context, from io.Reader) (store.Content, error) {
	var list store.Lister
	var asked []*store.Piece
	pieces, fresh := 0, 0 // fresh: how many were lacking as a whole since one was not
	next := func() error {
		p := asked[0]
		asked = asked[1:]
		defer p.Free()
		lacks, err := s.lacks(len(p.Chunks))
		if err != nil {
			return err
		}
		if fresh++; slices.Contains(lacks, false) {
			fresh = 0
		}
		return s.send(ctx, s.store.Pack(p.Chunks, lacks))
	}
	err := s.store.Split(ctx, from, func(p *store.Piece) error {
		if len(p.Chunks) == 0 {
			p.Free()
			return nil
		}
		digests := list.Add(p)
		tiny := pieces == 0 && len(p.Chunks) == 1 && len(p.Chunks[0].Content) < askFrom
		if pieces++; tiny || fresh >= freshFrom && pieces%askEvery != 0 {
			defer p.Free()
			if err := s.send(ctx, s.store.Pack(p.Chunks, slices.Repeat([]bool{true}, len(p.Chunks)))); err != nil || len(asked) == 0 {
				return err
			}
			return next() // its answer has long been there
		}
		asked = append(asked, p)
		if err := s.ask(digests); err != nil {
			return err
		}
		if len(asked) > ahead {
			return next()
		}
		return nil
	})
	for err == nil && len(asked) > 0 {
		err = next()
	}
	for _, p := range asked {
		p.Free()
	}
	if err != nil {
		return store.Content{}, err
	}
	content, chunks, err := s.store.End(&list, s.pins) // its list tells the next machine's sender what to ask for without reading the file
	if err != nil {
		return content, err
	}
	return content, s.send(ctx, chunks)
}

func (s *sender) ask(digests []Digest) error {
	p := make([]byte, 0, len(digests)*len(Digest{}))
	for _, d := range digests {
		p = append(p, d[:]...)
	}
	return s.link.write(frameLacks, p)
}

func (s *sender) lacks(n int) ([]bool, error) {
	reply, err := s.link.expect(frameLacks, nil)
	if err != nil {
		return nil, err
	}
	if len(reply) != n {
		return nil, fmt.Errorf("receive from node %s: %d responses to %d requests", s.link.node, len(reply), n)
	}
	lacks := make([]bool, n)
	for i, b := range reply {
		lacks[i] = b != 0
	}
	return lacks, nil
}

func (s *sender) send(ctx context.Context, chunks []store.Chunk) error {
	if len(chunks) == 0 {
		return ctx.Err()
	}
	n := 0
	for _, c := range chunks {
		n += len(c.Stored)
	}
	if err := s.limit.Wait(ctx, n); err != nil {
		return err
	}
	s.sent += int64(n)
	return s.link.sendChunks(chunks)
}

// batch is how many chunks are asked about at once when their digests are known, some 60 MB of content.
const batch = 512

// lacking is a chunk that the other machine lacks, and where it begins in the content.
type lacking struct {
	store.Part
	offset int64
}

// content brings content whose chunks are known: only what is lacking is read, by get, about a megabyte at a time. What get gives counts until its next call.
func (s *sender) content(ctx context.Context, c store.Content, get func([]lacking) ([]store.Chunk, error)) error {
	parts, err := s.store.Parts(c)
	if err != nil {
		return err
	}
	offset := int64(0)
	for len(parts) > 0 {
		now := parts[:min(batch, len(parts))]
		parts = parts[len(now):]
		if err := s.ask(store.Digests(now)); err != nil {
			return err
		}
		lacks, err := s.lacks(len(now))
		if err != nil {
			return err
		}
		var wanted []lacking
		size := 0
		for i, p := range now {
			if lacks[i] {
				wanted = append(wanted, lacking{p, offset})
				size += p.Size
			}
			offset += int64(p.Size)
			if size >= 1<<20 || i == len(now)-1 {
				chunks, err := get(wanted)
				if err != nil {
					return err
				}
				if err := s.send(ctx, chunks); err != nil {
					return err
				}
				wanted, size = wanted[:0], 0
			}
		}
	}
	if !c.List {
		return nil
	}
	list, err := s.store.Checked(c.Digest)
	if err != nil {
		return err
	}
	return s.send(ctx, []store.Chunk{list})
}

// stored brings content that this machine keeps itself.
func (s *sender) stored(ctx context.Context, c store.Content) error {
	return s.content(ctx, c, func(wanted []lacking) ([]store.Chunk, error) {
		chunks := make([]store.Chunk, len(wanted))
		for i, p := range wanted {
			var err error
			if chunks[i], err = s.store.Checked(p.Digest); err != nil {
				return nil, err
			}
		}
		return chunks, nil
	})
}

// again brings a file that was read before, for another machine. What was written to since is refused by the other end.
func (s *sender) again(ctx context.Context, c store.Content, f io.ReaderAt) error {
	var buf []byte
	return s.content(ctx, c, func(wanted []lacking) ([]store.Chunk, error) {
		chunks := make([]store.PieceChunk, len(wanted))
		free := buf[:0]
		for i, p := range wanted {
			free = slices.Grow(free, p.Size)
			content := free[len(free) : len(free)+p.Size]
			if _, err := f.ReadAt(content, p.offset); err != nil && !errors.Is(err, io.EOF) {
				return nil, fmt.Errorf("read a file again: %w", err)
			}
			chunks[i] = store.PieceChunk{Digest: p.Digest, Content: content}
			free = free[:len(free)+p.Size]
		}
		buf = free
		return s.store.Pack(chunks, slices.Repeat([]bool{true}, len(chunks))), nil
	})
}
