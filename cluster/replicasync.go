package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// An unfinished comparison or repair is retried after a pause that doubles.
const firstComparePause, longestComparePause = 250 * time.Millisecond, time.Minute

// replicaSync compares this node's replica with those of the voters, and repairs it if a majority
// of them has another state.
type replicaSync struct {
	core
	leader    *leadership
	proposals *proposals
	guard     *diskGuard
	location  *location

	status replicaStatus

	// The other fields belong to compareReplicas.

	differsAt uint64 // the latest mark at which the replica was outvoted, while it is suspect
	savedAt   uint64 // the latest mark for which the state was saved
	needsMark bool   // a repair should not wait for the leader's next mark
}

// commitMarks commits a mark every Tuning.CompareEvery while this node leads. The time of the last
// one is in the state, so restarts and leader changes do not postpone the next.
func (s *replicaSync) commitMarks(ctx context.Context) error {
	tick := time.NewTicker(min(raiseLook, s.tuning.CompareEvery/4))
	defer tick.Stop()
	for {
		_, last := s.replica.state.View().LastMark()
		// The age is negative after the cluster's clock was set back.
		if age := s.proposals.clock.Now().Sub(last); s.takesMarks() && (age >= s.tuning.CompareEvery || age < -raiseLook) {
			if err := s.commitMark(ctx); err != nil && ctx.Err() == nil {
				s.log.Warn("could not commit a mark for comparing replicas; retrying", "error", err)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// takesMarks reports whether the cluster supports marks and has replicas to compare.
func (s *replicaSync) takesMarks() bool {
	return s.replica.state.View().Version() >= fsm.VersionOfDigestMarks && len(s.raft.servers()) > 1
}

func (s *replicaSync) commitMark(ctx context.Context) error {
	_, err := s.proposals.Propose(ctx, fsm.Entry{By: s.id, Command: &fsm.Mark{}})
	return err
}

// compareReplicas checks the replica at each mark that it applies. While it catches up, it skips
// all but the latest.
func (s *replicaSync) compareReplicas(ctx context.Context) error {
	s.resumeRepair()
	tick := time.NewTicker(s.tuning.CompareEvery)
	defer tick.Stop()
	var settled *markedState
	for pause := firstComparePause; ; {
		if s.needsMark {
			s.needsMark = s.replica.state.View().Version() >= fsm.VersionOfDigestMarks && s.commitMark(ctx) != nil
		}
		m := s.replica.marks.latest()
		if m == nil || m != settled && s.check(ctx, m) {
			settled = m
		}
		var retry <-chan time.Time
		if m != settled || s.needsMark {
			retry = time.After(pause)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-s.replica.marks.added:
			pause = firstComparePause
		case <-retry:
			pause = min(2*pause, longestComparePause)
		case <-tick.C:
			_, led := s.leader.Leader()
			if s.status.intervalEnded(led && s.takesMarks()) {
				s.log.Error("this node's replica has not been compared with a majority for too long")
			}
			if !s.replica.suspect.Load() {
				s.replica.marks.expire()
			}
		}
	}
}

// check compares the replica at one mark and acts on the verdict. It reports whether that is final.
func (s *replicaSync) check(ctx context.Context, m *markedState) (final bool) {
	index := m.view.Index()
	p := s.poll(ctx, m)
	if ctx.Err() != nil {
		return false
	}
	var err error
	switch p.verdict {
	case undecided:
		return p.complete
	case disputed:
		if s.status.disputed(index) {
			s.log.Error("replicas differ and no majority of the voters agrees; nothing is repaired",
				"index", index, "own", m.digest(), "voters", p.digests)
		}
		return p.complete
	case outvoted:
		s.log.Error("this node's replica differs from the majority's; repairing it",
			"index", index, "own", m.digest(), "voters", p.digests)
		err = s.repair(ctx, m, p.majority, p.digests[p.majority[0]])
	case agrees:
		s.log.Debug("this node's replica matches the majority's", "index", index, "digest", m.digest())
		if index < s.differsAt {
			return true // a mark from before the difference, replayed after a restart
		}
		if s.replica.suspect.Load() {
			err = s.finishRepair(ctx, index)
		}
		if err == nil {
			s.status.agreed(s.proposals.clock.Now())
		}
	}
	if err != nil && ctx.Err() == nil {
		s.status.failed(err)
		s.log.Warn("could not repair this node's replica; retrying", "error", err)
	}
	return err == nil
}

// digestPoll is what the voters reported for one mark.
type digestPoll struct {
	digests  map[string]string // by node ID; lacks voters that do not have the mark
	complete bool              // all voters responded
	verdict  verdict
	majority []string // see judge
}

// poll requests the voters' digests at a mark. It returns as soon as a majority agrees.
func (s *replicaSync) poll(ctx context.Context, m *markedState) digestPoll {
	type response struct {
		id, digest string
		err        error
	}
	all := voters(s.raft.servers())
	responses := make(chan response, len(all))
	var requests sync.WaitGroup
	defer requests.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, id := range all {
		requests.Go(func() {
			if id == s.id {
				responses <- response{id: id, digest: m.digest()}
				return
			}
			digest, err := s.requestDigest(ctx, id, m.view.Index())
			responses <- response{id, digest, err}
		})
	}
	p := digestPoll{digests: map[string]string{}, complete: true}
	for range all {
		switch r := <-responses; {
		case r.err != nil:
			p.complete = false
			s.log.Debug("a voter did not report its digest", "node", r.id, "error", r.err)
		case r.digest != "":
			p.digests[r.id] = r.digest
		}
		if p.verdict, p.majority = judge(m.digest(), p.digests, len(all)); p.verdict == agrees || p.verdict == outvoted {
			break
		}
	}
	return p
}
