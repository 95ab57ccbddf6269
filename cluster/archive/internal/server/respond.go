package server

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/read"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/archive/internal/transfer"
	"github.com/deveronica/cvlab/cluster/runs"
)

// settleAfter gives the sender of a final snapshot time to finish, before this machine looks for
// what it can drop.
const settleAfter = 5 * time.Second

// respond handles one request. The response is data if that is not nil.
func (s *session) respond(ctx context.Context, q peer.Request, rest []byte) (r peer.Response, data []byte, err error) {
	srv := s.srv
	switch q.Ask {
	case peer.AskList, peer.AskRead, peer.AskSum, peer.AskResolve, peer.AskBegin, peer.AskTails,
		peer.AskState, peer.AskSnapshot, peer.AskSaved:
		if err := snapshot.CheckRun(q.Run); err != nil {
			return r, nil, err
		}
	case peer.AskCommit, peer.AskAmend, peer.AskSettle:
		if s.taken == (runs.Ref{}) {
			return r, nil, fmt.Errorf("%w: no run is selected", fs.ErrInvalid)
		}
	}
	switch q.Ask {
	case peer.AskList:
		r, err = srv.Local.List(ctx, q)
	case peer.AskRead:
		var p read.Piece
		if p, err = srv.Local.Read(ctx, q); err == nil {
			data = p.Encode()
		}
	case peer.AskSum:
		r.Sum, err = srv.Local.Sum(ctx, q)
	case peer.AskResolve:
		r.Path, err = srv.Local.Resolve(q.Run, q.Path)
	case peer.AskChunks:
		err = s.sendChunks(q)
	case peer.AskState, peer.AskSnapshot:
		data, err = srv.snapshot(ctx, q)
	case peer.AskVersions:
		r = srv.Versions(q.Experiments)
	case peer.AskInventory:
		r, err = srv.Respond(ctx, q, peer.DecodeContents(rest))
	case peer.AskSaved:
		r.Saved, err = srv.Restorer.Archiver.Saved(q.Run)
	case peer.AskVouch:
		r.Has, err = s.vouch(ctx, q, peer.DecodeContents(rest))
	case peer.AskBegin:
		r, err = s.begin(q.Run)
	case peer.AskCommit, peer.AskAmend:
		err = s.commit(q, rest)
	case peer.AskEnd:
		s.release()
		s.pins = srv.Store.Pin()
	case peer.AskTails:
		r.Tails, err = srv.Catalog.TailMarks(q.Run)
	case peer.AskTailed:
	case peer.AskSettle:
		_, err = srv.Catalog.StoreTails(ctx, s.taken, s.pins)
	case peer.AskTree:
		data, err = srv.Trees.ReadTree(cmp.Or(q.Digests...))
	case peer.AskPlant:
		s.uncommitted.Store(0)
		err = srv.Trees.Plant(rest)
	case peer.AskHas:
		for _, d := range q.Digests {
			r.Has = append(r.Has, srv.Trees.Has(d))
		}
	default:
		err = fmt.Errorf("%w: this version does not support request %.40q", fs.ErrInvalid, q.Ask)
	}
	return r, data, err
}

// snapshot returns the encoded snapshot that a request selects.
func (srv *Server) snapshot(ctx context.Context, q peer.Request) ([]byte, error) {
	if q.Ask == peer.AskState {
		state, err := srv.Restorer.State(ctx, q.Run)
		if err != nil {
			return nil, err
		}
		return state.Encode()
	}
	h, err := srv.Catalog.Load(catalog.Only(q.Run))
	if err != nil {
		return nil, err
	}
	found := snapshot.Find(h.Snapshots, cmp.Or(q.Snapshots...))
	if found == nil {
		return nil, fs.ErrNotExist
	}
	return found.Encode()
}

// begin reserves a run for this connection, so that no two machines send the same content.
func (s *session) begin(run runs.Ref) (peer.Response, error) {
	if s.srv.Topo.Deleted(run) { // by a machine that was away
		return peer.Response{}, peer.ErrDeleted
	}
	if s.taken != run {
		if _, busy := s.srv.receiving.LoadOrStore(run, true); busy {
			return peer.Response{}, peer.ErrBusy
		}
		s.taken = run
		s.unlocks = append(s.unlocks, func() { s.srv.receiving.Delete(run) })
	}
	return peer.Response{NoTails: !s.srv.Catalog.HasTails(run)}, nil
}

// commit stores a snapshot of the reserved run.
func (s *session) commit(q peer.Request, data []byte) error {
	snap, err := snapshot.Decode(data)
	switch {
	case err != nil:
		return err
	case snap.Run != s.taken:
		return fmt.Errorf("%w: the snapshot belongs to another run", fs.ErrInvalid)
	case s.srv.Topo.Deleted(snap.Run):
		return peer.ErrDeleted
	}
	if q.Ask == peer.AskAmend {
		h, err := s.srv.Catalog.Load(catalog.Only(snap.Run))
		if err != nil {
			return err
		}
		base := snapshot.Find(h.Snapshots, cmp.Or(q.Snapshots...))
		if base == nil {
			return fs.ErrNotExist
		}
		snap = base.Apply(snap, q.Removed)
	}
	if err := s.srv.Catalog.Put(snap); err != nil {
		return err
	}
	s.uncommitted.Store(0)
	if snap.Ended && snap.Run.Attempt > 1 {
		s.srv.Changed(catalog.Scope{Experiment: snap.Run.Experiment}, settleAfter)
	}
	return nil
}

// vouch verifies content, and keeps this machine from dropping it until the transfer ends.
func (s *session) vouch(ctx context.Context, q peer.Request, contents []store.Content) ([]bool, error) {
	unlock, ok := s.srv.Catalog.Locks.TryVouch(q.Experiment)
	if !ok {
		return nil, peer.ErrBusy
	}
	s.srv.Catalog.Outdate(q.Experiment)
	s.unlocks = append(s.unlocks, func() { s.srv.Catalog.Outdate(q.Experiment) }, unlock)
	if s.srv.Leaving.Load() { // after Outdate, so that a handover that has just begun waits
		return nil, nil
	}
	return s.srv.Catalog.Vouch(ctx, q.Experiment, q.Snapshots, contents)
}

// sendChunks sends one frame for each requested chunk.
func (s *session) sendChunks(q peer.Request) error {
	var from transfer.Source = s.srv.Store
	if len(q.Spans) > 0 {
		h, err := s.srv.Catalog.Load(catalog.Scope{Experiment: q.Experiment})
		if err != nil {
			return err
		}
		from = h
	} else {
		for _, d := range q.Digests {
			q.Spans = append(q.Spans, store.Span{Digest: d})
		}
	}
	for spans := range slices.Chunk(q.Spans, 8) {
		// The store comes first, because only the receiver would notice damage in a run directory.
		chunks, err := s.srv.Store.Chunks(q.Content, spans, &s.buf)
		if err != nil {
			chunks, err = from.Chunks(q.Content, spans, &s.buf)
		}
		for i := 0; err == nil && i < len(chunks); i++ {
			err = s.link.SendChunks(chunks[i : i+1])
		}
		if err != nil {
			return err
		}
	}
	return nil
}
