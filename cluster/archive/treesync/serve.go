package treesync

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// announceEvery is the minimum time between two have frames.
const announceEvery = 10 * time.Millisecond

// serve handles one connection from a peer.
func (s *Syncer) serve(ctx context.Context, conn net.Conn) {
	l := s.newLink(s.o.Who(conn), conn)
	defer l.conn.Close()
	defer l.conn.CloseWith(ctx)()
	kind, n, err := l.conn.Next(s.o.Timeout)
	var id trees.ID
	if err != nil || n != len(id) {
		return
	}
	if _, err := l.conn.Payload(n, id[:]); err != nil {
		return
	}
	t, release := s.acquire(id)
	defer release()
	l.t = t
	switch kind {
	case frameManifest:
		err = s.sendManifest(ctx, l, id)
	case frameOpen:
		err = s.sendPieces(ctx, l, id)
	default:
		err = s.refuse(ctx, l, id, l.unexpected(kind))
	}
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, trees.ErrNotFound) && ctx.Err() == nil {
		s.o.Logger.Debug("a tree connection closed", "node", l.node, "tree", id, "error", err)
	}
}

// refuse reports err to the peer, and to Options.Failed if it is a fault of this machine's data. It
// returns err.
func (s *Syncer) refuse(ctx context.Context, l *link, id trees.ID, err error) error {
	if ctx.Err() != nil {
		return err // an interrupted read says nothing about the data
	}
	f, fault := failureOf(err)
	if fault != nil {
		s.o.Logger.Warn("a tree cannot be served", "tree", id, "error", err)
		if s.o.Failed != nil {
			s.o.Failed(id, fault)
		}
	}
	payload, _ := json.Marshal(f) // it has only strings
	return errors.Join(err, l.write(frameFailure, payload))
}

// upload is one connection's pipeline of requests. Each stage has a goroutine, so the next piece is
// read from the disk while the previous one is sent.
type upload struct {
	*link
	id        trees.ID
	reader    *trees.Reader
	requests  chan request
	responses chan response
}

// response is a piece, a referral or an error.
type response struct {
	content  *[]byte // holds one of the Syncer's upload slots
	referral string
	err      error
}

func (s *Syncer) sendPieces(ctx context.Context, l *link, id trees.ID) error {
	reader, err := s.o.Cache.NewReader(ctx, id)
	if err != nil {
		return s.refuse(ctx, l, id, err)
	}
	defer reader.Close()
	defer l.t.forget(l)
	u := &upload{link: l, id: id, reader: reader, requests: make(chan request, maxRequests), responses: make(chan response)}
	g, ctx := errgroup.WithContext(ctx)
	defer l.conn.CloseWith(ctx)()
	g.Go(func() error { return u.announce(ctx) })
	g.Go(func() error { return u.listen(ctx) })
	g.Go(func() error { return u.load(ctx) })
	g.Go(func() error { return u.send(ctx) })
	return g.Wait()
}

// announce sends the available pieces, and then those that a running fetch adds.
func (u *upload) announce(ctx context.Context) error {
	var before trees.Bitmap
	for first := true; ; first = false {
		grown := u.t.growth()
		now := slices.Clone(u.reader.Have())
		if p := encodeHave(before, now); first || len(p) > 0 {
			if err := u.write(frameHave, p); err != nil {
				return err
			}
		}
		before = now
		if err := backoff.Sleep(ctx, announceEvery); err != nil {
			return err
		}
		select {
		case <-grown:
		case <-time.After(time.Second): // the cache can also gain a tree by adopting a directory
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (u *upload) listen(ctx context.Context) error {
	for {
		p, err := u.expect(frameRequest, 0)
		if err != nil {
			return err
		}
		r, ok := decodeRequest(p, u.reader.Pieces())
		if !ok {
			return u.unexpected(frameRequest)
		}
		select {
		case u.requests <- r:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (u *upload) load(ctx context.Context) error {
	store.Quietly()
	for {
		var r response
		select {
		case req := <-u.requests:
			r = u.respond(ctx, req)
		case <-ctx.Done():
			return ctx.Err()
		}
		select {
		case u.responses <- r:
			if r.err != nil {
				return nil
			}
		case <-ctx.Done():
			u.free(r)
			return ctx.Err()
		}
	}
}

func (u *upload) respond(ctx context.Context, req request) response {
	if first := u.t.hand(req.Piece, u.link); first != "" && !req.noReferral {
		return response{referral: first}
	}
	select {
	case u.s.uploads <- struct{}{}:
	case <-ctx.Done():
		return response{err: ctx.Err()}
	}
	r := response{content: u.s.buffer()}
	content, err := u.reader.ReadPiece(ctx, req.Want, *r.content)
	if err != nil {
		u.free(r)
		return response{err: err}
	}
	*r.content = content
	return r
}

func (u *upload) free(r response) {
	if r.content != nil {
		u.s.buffers.Put(r.content)
		<-u.s.uploads
	}
}

func (u *upload) send(ctx context.Context) error {
	store.Quietly()
	for {
		var r response
		select {
		case r = <-u.responses:
		case <-ctx.Done():
			return ctx.Err()
		}
		var err error
		switch {
		case r.err != nil:
			err = u.s.refuse(ctx, u.link, u.id, r.err)
			// Closing with unread requests would reset the connection and discard the report, so
			// the peer gets time to close it first.
			_ = backoff.Sleep(ctx, u.s.o.Timeout)
		case r.referral != "":
			err = u.write(frameReferral, []byte(r.referral))
		default:
			if err = u.writeContent(ctx, *r.content); err == nil {
				err = u.write(frameEnd, nil)
			}
			u.free(r)
		}
		if err != nil {
			return err
		}
	}
}
