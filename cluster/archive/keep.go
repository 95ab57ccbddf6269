package archive

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// begin takes a run for this connection.
func (s *session) begin(run runs.Ref) (answer, error) {
	if run.Node == s.a.o.Self {
		return answer{}, fmt.Errorf("%w: the run is of this machine", fs.ErrInvalid)
	}
	if s.a.deleted(run) { // by a machine that was away
		return answer{}, errDeleted
	}
	if keyOf(s.taken) != keyOf(run) {
		if !s.a.take(run) {
			return answer{}, errBusy
		}
		s.a.release(s.taken)
		s.taken = run
	}
	r, err := s.a.recordOf(run)
	if err != nil {
		return answer{}, err
	}
	_, err = os.Lstat(s.a.tailsDir(run))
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
		return answer{}, fmt.Errorf("%w: it is the record of another run", fs.ErrInvalid)
	}
	if s.a.deleted(r.Run) {
		return answer{}, errDeleted
	}
	old, err := s.a.recordOf(r.Run)
	if err != nil {
		return answer{}, err
	}
	if s.link.node != r.Run.Node && (old.Rev > r.Rev || old.Ended && !r.Ended) {
		return answer{}, fmt.Errorf("%w: a newer one is here", fs.ErrInvalid)
	}
	for i, e := range r.entries {
		if was, ok := old.entry(e.Path); ok && was.Content == e.Content {
			r.entries[i].Dropped = was.Dropped
			continue
		}
		if e.Dropped {
			continue
		}
		if err := s.a.whole(e.Content, s.pins); err != nil {
			return answer{}, fmt.Errorf("keep %s: %w", e.Path, err)
		}
	}
	if err := s.a.writeRecord(r); err != nil {
		return answer{}, err
	}
	if r.Ended {
		err = s.a.dropTails(r.Run)
	}
	return answer{Rev: r.Rev, Ended: r.Ended}, err
}

// whole says whether all chunks of some content are here.
func (a *Archive) whole(c store.Content, pins *store.Pins) error {
	parts, err := a.store.Parts(c)
	if err != nil {
		return err
	}
	lacks, err := a.store.Lacks(store.Digests(parts), pins)
	if i := slices.Index(lacks, true); i >= 0 {
		return fmt.Errorf("chunk %s: %w", parts[i].Digest, store.ErrMissing)
	}
	return err
}

func (s *session) sendStored(digests []Digest) error {
	for _, d := range digests {
		c, err := s.a.store.Checked(d)
		if err != nil {
			return err
		}
		if err := s.link.sendChunks([]store.Chunk{c}); err != nil {
			return err
		}
	}
	return nil
}
