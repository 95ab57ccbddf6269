package archive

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
	"os"
	"path/filepath"
	"sync"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/archive/internal/wire"
	"github.com/deveronica/cvlab/cluster/runs"
)

// What archives ask each other.
const (
	askList   = "list"   // the files of a run that the other has made or keeps
	askRead   = "read"   // a part of one of them
	askBegin  = "begin"  // what it has of a run; from here on the asker alone may change it, until end or the end of its connection
	askEnd    = "end"    // the transfer is over; the connection may serve another one
	askRecord = "record" // the whole record of a run
	askCommit = "commit" // a new record follows; answered when all that it names is there and durable
	askTails  = "tails"  // how much it has of growing files; tails follow
	askTailed = "tailed" // whether they were written
	askSettle = "settle" // store the growing files like others: the run has ended
	askTree   = "tree"   // the listing of a tree
	askChunks = "chunks" // chunks by their digests
	askPlant  = "plant"  // the listing of a tree follows, to be kept
	askHas    = "has"    // which runs and trees it has, and how new
	askSum    = "sum"    // the SHA-256 of a part of a file

	// Binaries before state version 13 reject the following requests.
	askPoint     = "point"      // the restore point that it keeps of a run
	askKeepPoint = "keep-point" // a restore point follows; answered when it is durable
	askState     = "state"      // the best state of a run that it can restore
	askResolve   = "resolve"    // the path that a name leads to through links
)

// server responds to the archives of other machines.
type server struct {
	who      func(net.Conn) string
	bulk     *activity
	store    *store.Store
	topo     *topology
	catalog  *catalog
	trees    *treeStore
	local    *localReader
	verdicts *verdicts
	logger   *slog.Logger
}

// serve answers the archives of other machines until ctx ends.
func (srv *server) serve(ctx context.Context, l net.Listener) error {
	return wire.Serve(ctx, l, func(ctx context.Context, conn net.Conn) {
		s := &session{srv: srv, link: newLink(srv.who(conn), conn, srv.bulk), pins: srv.store.Pin()}
		stop := s.link.closeWith(ctx)
		err := s.run(ctx)
		stop()
		s.end()
		if err != nil && !errors.Is(err, io.EOF) && ctx.Err() == nil {
			srv.logger.Debug("an archive connection closed", "node", s.link.node, "error", err)
		}
	})
}

// session is one connection from another machine.
type session struct {
	srv   *server
	link  *link
	pins  *store.Pins
	taken runs.Ref // the run that it may change; zero if none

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
	s.srv.catalog.release(s.taken)
	s.pins.Release()
	s.link.close()
}

// reset lets go of all that a transfer has held. The writer has nothing left to do.
func (s *session) reset() {
	s.srv.catalog.release(s.taken)
	s.pins.Release()
	s.taken, s.pins = runs.Ref{}, s.srv.store.Pin()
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
		kind, n, err := s.link.next(0)
		if err != nil {
			return err
		}
		if kind == frameChunks {
			if err := s.chunks(n); err != nil {
				return err
			}
			continue
		}
		if buf, err = s.link.payload(n, buf); err != nil {
			return err
		}
		switch kind {
		case frameLacks:
			err = s.lacks(buf)
		case frameTail:
			err = s.tail(buf)
		case frameQuestion:
			err = s.question(ctx, buf)
		default:
			err = fmt.Errorf("receive from node %s: unexpected frame %q", s.link.node, kind)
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
	p, err := s.link.payload(n, <-s.free)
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
	if s.srv.catalog.full.Load() {
		return errFull
	}
	chunks, err := decodeChunks(p)
	if err != nil {
		return err
	}
	for _, c := range chunks {
		content, err := s.srv.store.Check(c, *buf)
		if err != nil {
			return err
		}
		if c.Zstd {
			*buf = content
		}
	}
	return s.srv.store.Put(s.pins, chunks...)
}

func (s *session) lacks(p []byte) error {
	digests := make([]Digest, len(p)/len(Digest{}))
	for i := range digests {
		copy(digests[i][:], p[i*len(Digest{}):])
	}
	lacks, err := s.srv.store.Lacks(digests, s.pins)
	if err != nil {
		return s.refuse(err)
	}
	reply := make([]byte, len(lacks))
	for i, l := range lacks {
		if l {
			reply[i] = 1
		}
	}
	return s.link.write(frameLacks, reply)
}

// tail writes a piece of a growing file; only the run's own machine may send it.
func (s *session) tail(p []byte) error {
	head, data, _ := bytes.Cut(p, []byte("\n"))
	var q question
	if err := json.Unmarshal(head, &q); err != nil {
		return fmt.Errorf("receive from node %s: %w", s.link.node, err)
	}
	if err := checkRun(q.Run); err != nil || q.Run.Node != s.link.node || !store.ValidPath(q.Path) || q.From < 0 {
		return fmt.Errorf("receive from node %s: %w: invalid tail", s.link.node, fs.ErrInvalid)
	}
	if s.srv.topo.deleted(q.Run) {
		s.fail(errDeleted)
		return nil
	}
	if s.srv.catalog.full.Load() {
		s.fail(errFull)
		return nil
	}
	if err := s.srv.catalog.appendTail(q.Run, q.Path, q.From, data); err != nil {
		s.fail(err)
	}
	return nil
}

func (s *session) refuse(err error) error {
	return s.link.write(frameFailure, append([]byte{codeOf(err)}, err.Error()...))
}

func (s *session) question(ctx context.Context, p []byte) error {
	head, rest, _ := bytes.Cut(p, []byte("\n"))
	var q question
	if err := json.Unmarshal(head, &q); err != nil {
		return fmt.Errorf("receive from node %s: %w", s.link.node, err)
	}
	s.drain()
	err := s.failure()
	var a answer
	var data []byte
	if err == nil {
		a, data, err = s.answer(ctx, q, rest)
	}
	if err != nil {
		return s.refuse(err)
	}
	if data != nil {
		return s.link.write(frameData, data)
	}
	text, err := json.Marshal(a)
	if err != nil {
		return s.refuse(err)
	}
	return s.link.write(frameAnswer, text)
}

func (s *session) answer(ctx context.Context, q question, rest []byte) (a answer, data []byte, err error) {
	switch q.Ask {
	case askList, askRead, askSum, askBegin, askRecord, askTails, askPoint, askState, askResolve:
		if err := checkRun(q.Run); err != nil {
			return a, nil, err
		}
	case askCommit, askSettle, askKeepPoint:
		if s.taken == (runs.Ref{}) {
			return a, nil, fmt.Errorf("%w: no run is selected", fs.ErrInvalid)
		}
	}
	switch q.Ask {
	case askList:
		a, err = s.srv.local.listHere(ctx, q)
	case askRead:
		var p piece
		if p, err = s.srv.local.readHere(ctx, q); err == nil {
			data = p.encode(q.Version != "")
		}
	case askSum:
		a.Sum, err = s.srv.local.sumHere(ctx, q)
	case askBegin:
		a, err = s.begin(q.Run)
	case askRecord:
		data, err = os.ReadFile(filepath.Join(s.srv.catalog.runDir(q.Run), "record"))
	case askCommit:
		if a, err = s.commit(rest); err == nil && q.Last {
			s.reset()
			a.Released = true
		}
	case askPoint, askState:
		var r *record
		if q.Ask == askPoint {
			r, err = s.srv.catalog.readPoint(q.Run)
		} else {
			r, err = s.srv.verdicts.stateHere(ctx, q.Run)
		}
		if err == nil {
			data, err = r.encode()
		}
	case askKeepPoint:
		err = s.keepPoint(rest)
	case askResolve:
		a.Path, err = s.srv.local.resolveHere(q.Run, q.Path)
	case askTails:
		a.Tails, err = s.srv.catalog.tailMarks(q.Run)
	case askTailed:
	case askEnd:
		s.reset()
	case askSettle:
		_, err = s.srv.catalog.storeTails(ctx, s.taken, s.pins)
	case askTree:
		if data, err = os.ReadFile(s.srv.trees.treePath(firstDigest(q))); err == nil && len(data) == 0 {
			err = store.ErrDamaged
		}
	case askChunks:
		err = s.sendStored(q.Digests)
	case askPlant:
		err = s.srv.trees.plant(rest)
	case askHas:
		for _, r := range q.Runs {
			a.Revs = append(a.Revs, s.srv.catalog.revOf(r))
		}
		for _, d := range q.Digests {
			_, serr := os.Stat(s.srv.trees.treePath(d))
			a.Has = append(a.Has, serr == nil)
		}
	default:
		err = fmt.Errorf("%w: this version does not support request %.40q", fs.ErrInvalid, q.Ask)
	}
	return a, data, err
}

func firstDigest(q question) Digest {
	if len(q.Digests) == 0 {
		return Digest{}
	}
	return q.Digests[0]
}

// begin takes a run for this connection.
func (s *session) begin(run runs.Ref) (answer, error) {
	if run.Node == s.srv.topo.self {
		return answer{}, fmt.Errorf("%w: the run belongs to this machine", fs.ErrInvalid)
	}
	if s.srv.topo.deleted(run) { // by a machine that was away
		return answer{}, errDeleted
	}
	if keyOf(s.taken) != keyOf(run) {
		if !s.srv.catalog.take(run) {
			return answer{}, errBusy
		}
		s.srv.catalog.release(s.taken)
		s.taken = run
	}
	r, err := s.srv.catalog.recordOf(run)
	if err != nil {
		return answer{}, err
	}
	_, err = os.Lstat(s.srv.catalog.tailsDir(run))
	return answer{Rev: r.Rev, Ended: r.Ended, NoTails: errors.Is(err, fs.ErrNotExist)}, nil
}

// commit writes a new record of the run. A copy never points to what is not there, and is durable
// before the sender counts it.
func (s *session) commit(data []byte) (answer, error) {
	r, err := decodeRecord(data)
	if err != nil {
		return answer{}, err
	}
	if keyOf(r.Run) != keyOf(s.taken) {
		return answer{}, fmt.Errorf("%w: the record belongs to another run", fs.ErrInvalid)
	}
	if s.srv.topo.deleted(r.Run) {
		return answer{}, errDeleted
	}
	old, err := s.srv.catalog.recordOf(r.Run)
	if err != nil {
		return answer{}, err
	}
	if s.link.node != r.Run.Node && (old.Rev > r.Rev || old.Ended && !r.Ended) {
		return answer{}, fmt.Errorf("%w: a newer record is already stored", fs.ErrInvalid)
	}
	for i, e := range r.entries {
		if was, ok := old.entry(e.Path); ok && was.Content == e.Content {
			r.entries[i].Dropped = was.Dropped
			continue
		}
		if e.Dropped {
			continue
		}
		if err := whole(s.srv.store, e.Content, s.pins); err != nil {
			return answer{}, fmt.Errorf("store %s: %w", e.Path, err)
		}
	}
	if err := s.srv.catalog.writeRecord(r); err != nil {
		return answer{}, err
	}
	if r.Ended {
		err = s.srv.catalog.dropTails(r.Run)
	}
	if r.Ended && r.Verdict != nil {
		err = errors.Join(err, s.srv.catalog.dropPoint(r.Run))
	}
	return answer{Rev: r.Rev, Ended: r.Ended}, err
}

func (s *session) sendStored(digests []Digest) error {
	for _, d := range digests {
		c, err := s.srv.store.Checked(d)
		if err != nil {
			return err
		}
		if err := s.link.sendChunks([]store.Chunk{c}); err != nil {
			return err
		}
	}
	return nil
}
