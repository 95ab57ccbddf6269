// Package server responds to the archives of other machines.
package server

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/code"
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/read"
	"github.com/deveronica/cvlab/cluster/archive/internal/restore"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/archive/internal/survey"
	"github.com/deveronica/cvlab/cluster/archive/internal/wire"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Server responds to the archives of other machines.
type Server struct {
	*survey.Surveyor
	Who      func(net.Conn) string
	Store    *store.Store
	Trees    *code.Trees
	Local    *read.Local
	Restorer *restore.Restorer
	// Changed schedules a look at an experiment's copies after a delay.
	Changed func(catalog.Scope, time.Duration)
	Logger  *slog.Logger

	receiving sync.Map // the runs that a connection has reserved
}

// Run answers the archives of other machines until ctx ends.
func (srv *Server) Run(ctx context.Context, l net.Listener) error {
	return wire.Serve(ctx, l, func(ctx context.Context, conn net.Conn) {
		s := &session{srv: srv, link: peer.NewLink(srv.Who(conn), conn), pins: srv.Store.Pin()}
		stop := s.link.CloseWith(ctx)
		err := s.run(ctx)
		stop()
		s.end()
		if err != nil && !errors.Is(err, io.EOF) && ctx.Err() == nil {
			srv.Logger.Debug("an archive connection closed", "node", s.link.Node, "error", err)
		}
	})
}

// session is one connection from another machine.
type session struct {
	srv         *Server
	link        *peer.Link
	pins        *store.Pins
	taken       runs.Ref // the run that it may change; zero if none
	unlocks     []func()
	uncommitted atomic.Int64 // bytes received that no snapshot lists yet
	buf         []byte

	writer  sync.WaitGroup
	batches chan []byte // to the writer; nil until the first chunk
	free    chan []byte
	mu      sync.Mutex
	failed  error // of chunks and tails, told with the next answer
}

func (s *session) end() {
	if s.batches != nil {
		close(s.batches)
	}
	s.writer.Wait()
	s.release()
	s.link.Close()
}

// release gives up all that a transfer has held.
func (s *session) release() {
	for _, unlock := range s.unlocks {
		unlock()
	}
	s.pins.Release()
	s.srv.Space.Wasted(s.uncommitted.Swap(0))
	s.taken = runs.Ref{}
	s.unlocks = nil
}

func (s *session) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed == nil {
		s.failed = err
	}
}

func (s *session) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.failed
	s.failed = nil
	return err
}

func (s *session) run(ctx context.Context) error {
	var buf []byte
	for {
		kind, n, err := s.link.Next(0)
		if err != nil {
			return err
		}
		if kind == peer.FrameChunks {
			if err := s.chunks(n); err != nil {
				return err
			}
			continue
		}
		if buf, err = s.link.Payload(n, buf); err != nil {
			return err
		}
		switch kind {
		case peer.FrameLacks:
			err = s.lacks(buf)
		case peer.FrameTail:
			err = s.tail(buf)
		case peer.FrameQuestion:
			err = s.request(ctx, buf)
		default:
			err = fmt.Errorf("receive from node %s: unexpected frame %q", s.link.Node, kind)
		}
		if err != nil {
			return err
		}
		if cap(buf) > 1<<20 {
			buf = nil
		}
	}
}

// inFlight is how many frames of chunks wait for the disk at most, some MB each.
const inFlight = 3

// chunks reads a frame of chunks and leaves it to the writer, so that the next is read meanwhile.
func (s *session) chunks(n int) error {
	if s.batches == nil {
		s.batches, s.free = make(chan []byte, 1), make(chan []byte, inFlight)
		for range inFlight {
			s.free <- nil
		}
		s.writer.Go(func() {
			store.Quietly()
			var buf []byte
			for p := range s.batches {
				if err := s.keep(p, &buf); err != nil {
					s.fail(err)
				}
				if cap(p) > 4<<20 {
					p = nil
				}
				s.free <- p
			}
		})
	}
	p, err := s.link.Payload(n, <-s.free)
	if err != nil {
		s.free <- nil
		return err
	}
	s.batches <- p
	return nil
}

// drain waits until the writer has done all that was sent.
func (s *session) drain() {
	if s.batches == nil {
		return
	}
	held := make([][]byte, 0, inFlight)
	for range inFlight {
		held = append(held, <-s.free)
	}
	for _, p := range held {
		s.free <- p
	}
}

// keep checks chunks and stores them.
func (s *session) keep(p []byte, buf *[]byte) error {
	if !s.srv.Space.Take(int64(len(p)), plan.Essential) {
		return peer.ErrFull
	}
	chunks, err := peer.DecodeChunks(p)
	if err != nil {
		return err
	}
	for _, c := range chunks {
		content, err := s.srv.Store.Check(c, *buf)
		if err != nil {
			return err
		}
		if c.Zstd {
			*buf = content
		}
	}
	s.uncommitted.Add(int64(len(p)))
	return s.srv.Store.Put(s.pins, chunks...)
}

func (s *session) lacks(p []byte) error {
	digests := make([]store.Digest, len(p)/len(store.Digest{}))
	for i := range digests {
		copy(digests[i][:], p[i*len(store.Digest{}):])
	}
	lacks, err := s.srv.Store.Lacks(digests, s.pins)
	// A failed write ends the transfer here, before the rest of a large file is sent in vain.
	if err := errors.Join(s.failure(), err); err != nil {
		return s.refuse(err)
	}
	reply := make([]byte, len(lacks))
	for i, l := range lacks {
		if l {
			reply[i] = 1
		}
	}
	return s.link.Write(peer.FrameLacks, reply)
}

// tail writes a piece of a growing file; only the run's own machine may send it.
func (s *session) tail(p []byte) error {
	head, data, _ := bytes.Cut(p, []byte("\n"))
	var q peer.Request
	if err := json.Unmarshal(head, &q); err != nil {
		return fmt.Errorf("receive from node %s: %w", s.link.Node, err)
	}
	if err := snapshot.CheckRun(q.Run); err != nil || q.Run.Node != s.link.Node || !store.ValidPath(q.Path) || q.From < 0 {
		return fmt.Errorf("receive from node %s: %w: invalid tail", s.link.Node, fs.ErrInvalid)
	}
	if s.srv.Catalog.Summary(q.Run).Ended {
		return nil // the final snapshot has overtaken it
	}
	if s.srv.Topo.Deleted(q.Run) {
		s.fail(peer.ErrDeleted)
		return nil
	}
	if !s.srv.Space.Take(int64(len(p)), plan.Essential) {
		s.fail(peer.ErrFull)
		return nil
	}
	if err := s.srv.Catalog.AppendTail(q.Run, q.Path, q.From, data); err != nil {
		s.fail(err)
	}
	return nil
}

func (s *session) refuse(err error) error {
	return s.link.Write(peer.FrameFailure, append([]byte{peer.CodeOf(err)}, err.Error()...))
}

func (s *session) request(ctx context.Context, p []byte) error {
	head, rest, _ := bytes.Cut(p, []byte("\n"))
	var q peer.Request
	if err := json.Unmarshal(head, &q); err != nil {
		return fmt.Errorf("receive from node %s: %w", s.link.Node, err)
	}
	s.drain()
	err := s.failure()
	var a peer.Response
	var data []byte
	if err == nil {
		a, data, err = s.respond(ctx, q, rest)
	}
	if err != nil {
		return s.refuse(err)
	}
	if data != nil {
		return s.link.Write(peer.FrameData, data)
	}
	text, err := json.Marshal(a)
	if err != nil {
		return s.refuse(err)
	}
	return s.link.Write(peer.FrameAnswer, text)
}
