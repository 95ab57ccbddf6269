package cluster

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
)

// stallLimit is how long a leader may commit nothing while something waits. It leaves room for the answer to reach a client within 5 s.
const stallLimit = 4 * time.Second

// progressTick is how often a leader checks its commit index. One check counts for two ticks at
// most, so that a stopped or starved process does not report a stall.
const progressTick = 500 * time.Millisecond

// progress is one leader's memory of what was committed. It has no clock: time passes by step.
type progress struct {
	commit uint64
	stood  time.Duration // how long the commit index has stood still while something waited
}

// step takes one look at a leader's commit index after a time has passed, and says whether nothing is committed any more. waits says that
// something is to be.
func (p *progress) step(passed time.Duration, commit uint64, waits bool) (stalled bool) {
	if commit != p.commit || !waits {
		p.stood = 0
	} else {
		p.stood += passed
	}
	p.commit = commit
	return p.stood >= stallLimit
}

// stall is whether this leader commits nothing, for all who wait for it.
type stall struct {
	applying atomic.Int64 // proposals that wait for this leader's log

	mu     sync.Mutex
	ctx    context.Context // ends, with the reason, when the stall begins
	cancel context.CancelCauseFunc
}

func newStall() *stall {
	s := &stall{}
	s.ctx, s.cancel = context.WithCancelCause(context.Background())
	return s
}

// now gives a context that ends with a stall; one that has ended already says that there is one.
func (s *stall) now() context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ctx
}

// reason gives the *TroubleError of the present stall, or nil.
func (s *stall) reason() error { return context.Cause(s.now()) }

func (s *stall) begin(reason error) { s.cancel(reason) }

// interrupt ends the present waits with a reason; new ones may begin.
func (s *stall) interrupt(reason error) {
	s.begin(reason)
	s.end()
}

func (s *stall) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		s.ctx, s.cancel = context.WithCancelCause(context.Background())
	}
}

// bind gives a context that also ends when a stall begins.
func (s *stall) bind(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	now := s.now()
	unlink := context.AfterFunc(now, func() { cancel(context.Cause(now)) })
	return ctx, func() { unlink(); cancel(nil) }
}

// stallDetector starts and ends a stall.
type stallDetector struct {
	log       *slog.Logger
	raft      *consensus.Node
	stall     *stall
	leader    *consensus.Leadership
	diagnosis *diagnosis
}

// watchProgress looks whether this leader still commits. Followers whose disks are full or hang go on answering heartbeats, so
// that everything looks well. Nothing is written to find out: an idle cluster has nothing to commit.
func (s *stallDetector) watchProgress(ctx context.Context) error {
	tick := time.NewTicker(progressTick)
	defer tick.Stop()
	p, term, last := &progress{}, uint64(0), time.Now()
	for {
		var now time.Time
		select {
		case <-ctx.Done():
			return nil
		case now = <-tick.C:
		}
		passed := min(now.Sub(last), 2*progressTick)
		last = now
		news := s.leader.Changed()
		if t := s.raft.CurrentTerm(); !s.leader.IsLeader() || t != term {
			p, term = &progress{}, t
			s.stall.end()
			if !s.leader.IsLeader() {
				select {
				case <-ctx.Done():
				case <-news:
				}
			}
			continue
		}
		commit := s.raft.CommitIndex()
		s.setStalled(p.step(passed, commit, s.raft.LastIndex() > commit || s.stall.applying.Load() > 0))
	}
}

func (s *stallDetector) setStalled(stalled bool) {
	switch was := s.stall.reason() != nil; {
	case stalled && !was && s.raft.Leads():
		reason := &TroubleError{Kind: ErrStalled, Sentence: s.diagnosis.stalled()}
		s.log.Error("the leader cannot commit changes", "reason", reason)
		s.stall.begin(reason)
	case !stalled && was:
		s.log.Info("the leader is committing changes again")
		s.stall.end()
	}
}
