// Package replicasync compares this node's replica with those of the voters at marks in the log,
// and repairs it if a quorum has a different state.
package replicasync

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/fsm"
)

// An unfinished comparison or repair is retried with exponential backoff.
const firstComparePause, longestComparePause = 250 * time.Millisecond, time.Minute

// markLook is the longest interval at which the leader checks whether a mark is due.
const markLook = 5 * time.Second

// Raft is the part of consensus.Node that a Syncer uses.
type Raft interface {
	Servers() []consensus.Server
	Voters() []string
	HandOver(context.Context) error
	ReplaceState(m *consensus.Mark, good *fsm.State) error
	SnapshotKeeping(ctx context.Context, index uint64) error
	FirstIndex() (uint64, error)
}

// Syncer compares this node's replica with those of the voters, and repairs it if a quorum has a
// different state.
type Syncer struct {
	ID           string
	Dir          string // the data directory
	Log          *slog.Logger
	CompareEvery time.Duration
	Raft         Raft
	Replica      *consensus.Replica
	Leader       *consensus.Leadership
	Propose      func(context.Context, fsm.Entry) (fsm.Result, error)
	Now          func() time.Time // the cluster's time
	Dial         func(ctx context.Context, id, protocol string) (net.Conn, error)
	NameOf       func(id string) string

	status replicaStatus

	// The other fields belong to Run.

	differsAt uint64 // while suspect, the latest outvoted mark
	savedAt   uint64 // the latest mark for which the state was saved
	needsMark bool   // a repair should not wait for the leader's next mark
}

// CommitMarks commits a mark every Tuning.CompareEvery while this node leads. The time of the last
// mark is in the state, so restarts and leader changes do not postpone the next.
func (s *Syncer) CommitMarks(ctx context.Context) error {
	tick := time.NewTicker(min(markLook, s.CompareEvery/4))
	defer tick.Stop()
	for {
		_, last := s.Replica.State.View().LastMark()
		// The age is negative after the cluster's clock was set back.
		if age := s.Now().Sub(last); s.takesMarks() && (age >= s.CompareEvery || age < -markLook) {
			if err := s.commitMark(ctx); err != nil && ctx.Err() == nil {
				s.Log.Warn("could not commit a mark for comparing replicas; retrying", "error", err)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// takesMarks reports whether the cluster has replicas to compare.
func (s *Syncer) takesMarks() bool { return len(s.Raft.Servers()) > 1 }

func (s *Syncer) commitMark(ctx context.Context) error {
	_, err := s.Propose(ctx, fsm.Entry{By: s.ID, Command: &fsm.Mark{}})
	return err
}

// Run checks the replica at each mark that it applies. While it catches up, it skips all but the
// latest.
func (s *Syncer) Run(ctx context.Context) error {
	s.resumeRepair()
	tick := time.NewTicker(s.CompareEvery)
	defer tick.Stop()
	var settled *consensus.Mark
	for pause := firstComparePause; ; {
		if s.needsMark {
			s.needsMark = s.commitMark(ctx) != nil
		}
		m := s.Replica.Marks.Latest()
		if m == nil || (m != settled && s.check(ctx, m)) {
			settled = m
		}
		var retry <-chan time.Time
		if m != settled || s.needsMark {
			retry = time.After(pause)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-s.Replica.Marks.Added:
			pause = firstComparePause
		case <-retry:
			pause = min(2*pause, longestComparePause)
		case <-tick.C:
			_, led := s.Leader.Leader()
			if s.status.intervalEnded(led && s.takesMarks()) {
				s.Log.Error("this node's replica has not been compared with a majority for too long")
			}
			if !s.Replica.Suspect.Load() {
				s.Replica.Marks.Expire()
			}
		}
	}
}

// check compares the replica at one mark and acts on the conclusion. It reports whether the
// conclusion is final.
func (s *Syncer) check(ctx context.Context, m *consensus.Mark) (final bool) {
	index := m.View.Index()
	p := s.poll(ctx, m)
	if ctx.Err() != nil {
		return false
	}
	var err error
	switch p.conclusion {
	case undecided:
		return p.complete
	case disputed:
		if s.status.disputed(index) {
			s.Log.Error("replicas differ and no majority of the voters agrees; nothing is repaired",
				"index", index, "own", m.Digest(), "voters", p.digests)
		}
		return p.complete
	case outvoted:
		s.Log.Error("this node's replica differs from the majority's; repairing it",
			"index", index, "own", m.Digest(), "voters", p.digests)
		err = s.repair(ctx, m, p.majority, p.digests[p.majority[0]])
	case agrees:
		s.Log.Debug("this node's replica matches the majority's", "index", index, "digest", m.Digest())
		if index < s.differsAt {
			return true // an older mark, replayed after a restart
		}
		if s.Replica.Suspect.Load() {
			err = s.finishRepair(ctx, index)
		}
		if err == nil {
			s.status.agreed(s.Now())
		}
	}
	if err != nil && ctx.Err() == nil {
		s.status.failed(err)
		s.Log.Warn("could not repair this node's replica; retrying", "error", err)
	}
	return err == nil
}

// digestPoll holds the voters' responses for one mark.
type digestPoll struct {
	digests    map[string]string // by node ID; omits voters without the mark
	complete   bool              // all voters responded
	conclusion conclusion
	majority   []string // see judge
}

// poll requests the voters' digests at a mark. It returns as soon as a quorum agrees.
func (s *Syncer) poll(ctx context.Context, m *consensus.Mark) digestPoll {
	type response struct {
		id, digest string
		err        error
	}
	all := s.Raft.Voters()
	responses := make(chan response, len(all))
	var requests sync.WaitGroup
	defer requests.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, id := range all {
		requests.Go(func() {
			if id == s.ID {
				responses <- response{id: id, digest: m.Digest()}
				return
			}
			digest, err := s.requestDigest(ctx, id, m.View.Index())
			responses <- response{id, digest, err}
		})
	}
	p := digestPoll{digests: map[string]string{}, complete: true}
	for range all {
		switch r := <-responses; {
		case r.err != nil:
			p.complete = false
			s.Log.Debug("a voter did not report its digest", "node", r.id, "error", r.err)
		case r.digest != "":
			p.digests[r.id] = r.digest
		}
		p.conclusion, p.majority = judge(m.Digest(), p.digests, len(all))
		if p.conclusion == agrees || p.conclusion == outvoted {
			break
		}
	}
	return p
}
