// Package transfer sends content and snapshots to other machines, and fetches chunks from them.
package transfer

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"golang.org/x/time/rate"

	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/progress"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/archive/internal/wire"
)

const (
	// batch is how many chunks are offered at once, about 60 MB of content.
	batch = 512
	// frameBytes is how much content is read and sent at once.
	frameBytes = 1 << 20
)

// Transport provides senders over pooled connections, under one rate limit.
type Transport struct {
	Pool  *peer.Pool
	Limit *rate.Limiter
	Store *store.Store
	// Sent counts the bytes of content that were sent, before compression.
	Sent atomic.Int64
}

// Sender sends to one other machine.
type Sender struct {
	*Transport
	Link *peer.Link
	buf  []byte
}

// Source provides the chunks of content. They are valid until the next call with the same buf.
type Source interface {
	Chunks(content store.Content, spans []store.Span, buf *[]byte) ([]store.Chunk, error)
}

// Send calls do with a sender. Until do returns, the other machine retains all content that it was
// offered, and the locks that it was asked to take.
func (tr *Transport) Send(ctx context.Context, node string, do func(*Sender) error) error {
	var result error
	err := tr.Pool.With(ctx, node, func(l *peer.Link) error {
		result = do(&Sender{Transport: tr, Link: l})
		if result != nil {
			return peer.ErrUsedUp // responses may still be on their way
		}
		if _, err := l.Ask(peer.Request{Ask: peer.AskEnd}); err != nil {
			return peer.ErrUsedUp // closing the connection ends the transfer too
		}
		return nil
	})
	if errors.Is(err, peer.ErrUsedUp) {
		return result
	}
	return err
}

// offer is one chunk of a content, or its list of chunks.
type offer struct {
	store.Span
	content store.Content
}

// Contents sends the chunks that the other machine lacks. It returns the contents that it could
// not read.
func (s *Sender) Contents(ctx context.Context, from Source, contents []store.Content) (unread map[store.Content]bool, err error) {
	unread = map[store.Content]bool{}
	var offers []offer
	for _, c := range contents {
		parts, err := s.Store.Parts(c)
		if err != nil {
			unread[c] = true
			continue
		}
		spans := store.Spans(parts)
		if c.List {
			spans = append(spans, store.Span{Digest: c.Digest})
		}
		for _, span := range spans {
			offers = append(offers, offer{span, c})
			if len(offers) == batch {
				if err := s.offer(ctx, from, offers, unread); err != nil {
					return unread, err
				}
				offers = offers[:0]
			}
		}
	}
	return unread, s.offer(ctx, from, offers, unread)
}

func (s *Sender) offer(ctx context.Context, from Source, offers []offer, unread map[store.Content]bool) error {
	offers, err := s.lacking(offers)
	for err == nil && len(offers) > 0 {
		first := offers[0]
		source := from
		spans := []store.Span{first.Span}
		size := first.Size
		for offers = offers[1:]; len(offers) > 0 && offers[0].content == first.content && offers[0].Size > 0 && size < frameBytes; offers = offers[1:] {
			spans = append(spans, offers[0].Span)
			size += offers[0].Size
		}
		if first.Size == 0 {
			source = s.Store // it has the lists
		}
		if unread[first.content] {
			continue
		}
		if chunks, rerr := source.Chunks(first.content, spans, &s.buf); rerr != nil {
			unread[first.content] = true
		} else {
			err = s.send(ctx, chunks)
		}
	}
	return err
}

// lacking returns the distinct offers whose chunks the other machine does not have.
func (s *Sender) lacking(offers []offer) (lacking []offer, err error) {
	if len(offers) == 0 {
		return nil, nil
	}
	var digests []byte
	for _, o := range offers {
		digests = append(digests, o.Digest[:]...)
	}
	if err := s.Link.Write(peer.FrameLacks, digests); err != nil {
		return nil, err
	}
	lacks, err := s.Link.Expect(peer.FrameLacks, nil)
	if err != nil {
		return nil, err
	}
	if len(lacks) != len(offers) {
		return nil, fmt.Errorf("receive from node %s: %d responses to %d requests", s.Link.Node, len(lacks), len(offers))
	}
	seen := map[store.Digest]bool{}
	for i, o := range offers {
		if lacks[i] != 0 && !seen[o.Digest] {
			seen[o.Digest] = true
			lacking = append(lacking, o)
		}
	}
	return lacking, nil
}

func (s *Sender) send(ctx context.Context, chunks []store.Chunk) error {
	n := 0
	for _, c := range chunks {
		n += len(c.Stored)
		s.Sent.Add(int64(c.Size))
	}
	if err := wire.Wait(ctx, s.Limit, n); err != nil {
		return err
	}
	return s.Link.SendChunks(chunks)
}

// Fetch requests the chunks in q.Digests, and passes each with its verified content to receive.
// Both are valid only during the call.
func (tr *Transport) Fetch(ctx context.Context, l *peer.Link, q peer.Request, receive func(i int, c store.Chunk, content []byte) error) error {
	q.Ask = peer.AskChunks
	err := l.Put(q)
	var data []byte
	for i := 0; err == nil && i < len(q.Digests); i++ {
		if data, err = l.Expect(peer.FrameChunks, data); err != nil {
			return err
		}
		chunks, derr := peer.DecodeChunks(data)
		if derr != nil || len(chunks) != 1 || chunks[0].Digest != q.Digests[i] {
			return fmt.Errorf("receive from node %s: %w", l.Node, store.ErrDamaged)
		}
		var content []byte
		if content, err = tr.Store.Check(chunks[0], nil); err == nil {
			err = receive(i, chunks[0], content)
		}
		progress.Report(ctx, 0)
	}
	if err == nil {
		_, err = l.Expect(peer.FrameAnswer, nil)
	}
	return err
}
