package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
)

const (
	// maxInFlight bounds the changes one node has under way, so that a stalled disk gives "busy" and not a full memory.
	maxInFlight = 4096
	// proposeLimit bounds how long Propose looks for a leader and an answer.
	proposeLimit = 10 * time.Second
	// ownReplicaLimit bounds the wait for the own replica once the answer is known.
	ownReplicaLimit = 5 * time.Second
	// Between two tries a proposer waits for news of a leader, but not longer than this; it doubles.
	firstPause, longestPause = 5 * time.Millisecond, 100 * time.Millisecond
)

// proposals take changes of the replicated state from anybody on this node, and bring them to the leader.
type proposals struct {
	id           string
	log          *slog.Logger
	life         *life
	replica      *consensus.Replica
	raft         *consensus.Node
	stall        *stall
	forward      *forwarder
	leader       *consensus.Leadership
	clock        *clusterClock
	diagnosis    *diagnosis
	reads        *reads
	departures   *departures
	epochChecked <-chan struct{} // see recovery.Epochs.Checked
	groups       *groupCommit
	slots        chan struct{} // one token per change in flight
}

// Propose makes a change of the state and answers what it gave, on any node: a follower forwards it to the leader. It
// tries again by itself for up to 10 s (or until ctx ends) while it is certain that nothing was changed, and, if the
// entry has a key, also when the outcome is unknown. It returns once this node's own replica has the change, so that a
// View taken afterwards shows it.
//
// Errors: ErrNotApplied (with ErrNoLeader, ErrBusy, ErrStopped, ErrStalled, ErrNoRoom), ErrUnknown, ErrNotUnderstood; a
// *TroubleError where machines can be named. When there has been no leader for 2.5 s, or nothing is committed for 4 s, it
// says so without trying for 10 s. A refusal by the state is a Result with a code. The leader says what e.At is.
//
// Before it removes a node, that node's vote and leadership are taken over by others; where that is not possible now, the
// error is ErrVoteNeeded.
func (p *proposals) Propose(ctx context.Context, e fsm.Entry) (fsm.Result, error) {
	if removal, ok := e.Command.(*fsm.Remove); ok {
		if refusal, err := p.departures.retire(ctx, removal); err != nil || refusal.Refused() {
			return refusal, err
		}
		if e.Key == "" {
			// Its leader may just have handed over for it, so that the first try is lost on the way through the leader of before,
			// with an outcome that nobody knows. With a key it is offered again.
			e.Key = rand.Text()
		}
	}
	result, err := p.Commit(ctx, e)
	if err != nil || p.replica.State.Index() >= result.Index {
		return result, err
	}
	ctx, cancel := context.WithTimeout(ctx, ownReplicaLimit)
	defer cancel()
	if err := p.replica.WaitIndex(ctx, result.Index); err != nil {
		// The change is made; to report an error for it would be the greater harm.
		p.log.Debug("the local replica has not applied a committed change yet", "index", result.Index, "error", err)
	}
	return result, nil
}

// Commit is Propose without the wait for the own replica: the answer is final, but a View taken here may not show the
// change yet. A follower's replica is a message behind, or many while it catches up.
func (p *proposals) Commit(ctx context.Context, e fsm.Entry) (fsm.Result, error) {
	select {
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
	default:
		return fsm.Result{}, ErrBusy
	}
	if err := p.refusesForRoom(e); err != nil {
		return fsm.Result{}, err
	}
	if s, mayShare := asGrouped(e); mayShare {
		return p.groups.submit(ctx, &s)
	}
	return p.commitEntry(ctx, e)
}

// commitEntry brings one entry into the log.
func (p *proposals) commitEntry(ctx context.Context, e fsm.Entry) (fsm.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeLimit)
	defer cancel()
	if _, raises := e.Command.(*fsm.Raise); !raises {
		if err := p.awaitFloor(ctx); err != nil {
			return fsm.Result{}, err
		}
	}
	if err := fsm.Fit(e.Command, p.replica.State.View().Version()); err != nil {
		return fsm.Result{}, fmt.Errorf("%w: %w", ErrNotUnderstood, err)
	}
	data, err := fsm.Encode(e)
	if err != nil {
		return fsm.Result{}, fmt.Errorf("%w: %w", ErrNotApplied, err)
	}
	_, grouped := e.Command.(*fsm.Group) // all of its submissions have keys
	result, err := p.retry(ctx, forwardRequest{Op: opPropose, Entry: data}, e.Key != "" || grouped)
	if err == nil && p.leader.IsLeader() {
		p.auditReport(p.id, e, result) // nobody else sees what the leader reports to itself
	}
	return result, err
}

// awaitFloor waits until the replica has reached fsm.Floor. That of a new member is merely behind,
// and otherwise the leader's first entry brings it there; see ownTerm.
func (p *proposals) awaitFloor(ctx context.Context) error {
	for {
		changed := p.replica.State.Changed()
		if p.replica.State.View().Version() >= fsm.Floor {
			return nil
		}
		if err := p.reads.Barrier(ctx); err != nil { // it says why there is no leader
			return err
		}
		if chans.Wait(ctx, changed) != nil {
			return ErrNoLeader
		}
	}
}

// retry offers the change until it has an answer, or an error that another try cannot help.
func (p *proposals) retry(ctx context.Context, r forwardRequest, repeatable bool) (fsm.Result, error) {
	var unknown error
	pause, began := firstPause, time.Now()
	for {
		news := p.leader.Changed()
		result, err := p.offer(ctx, r)
		switch {
		case err == nil:
			return result, nil
		case errors.Is(err, ErrNotUnderstood), errors.Is(err, ErrStopped), errors.Is(err, ErrStalled), errors.Is(err, ErrNoRoom):
			return fsm.Result{}, stillUnknown(unknown, err)
		case errors.Is(err, ErrUnknown):
			if _, stalled := errors.AsType[*TroubleError](err); stalled || !repeatable {
				return fsm.Result{}, err
			}
			unknown = err
		}
		if gone := p.diagnosis.givesUp(err, began); gone != nil {
			return fsm.Result{}, stillUnknown(unknown, gone)
		}
		select {
		case <-ctx.Done():
			if _, known := p.leader.Leader(); !known && errors.Is(err, ErrNoLeader) {
				err = &TroubleError{Kind: ErrNoLeader, Sentence: p.diagnosis.leaderless()}
			}
			return fsm.Result{}, stillUnknown(unknown, err)
		case <-p.life.stopping:
			return fsm.Result{}, stillUnknown(unknown, ErrStopped)
		case <-news:
		case <-time.After(pause):
			pause = min(2*pause, longestPause)
		}
	}
}

// stillUnknown gives the error of the last try, unless an earlier one may have succeeded: then the outcome is unknown, and
// the last error only says why nobody can tell.
func stillUnknown(unknown, last error) error {
	if unknown == nil {
		return last
	}
	if trouble, ok := errors.AsType[*TroubleError](last); ok {
		return &TroubleError{Kind: ErrUnknown, Sentence: trouble.Sentence}
	}
	return unknown
}

// offer tries once: here if this node leads, else at the leader it knows of.
func (p *proposals) offer(ctx context.Context, r forwardRequest) (fsm.Result, error) {
	if ctx.Err() != nil {
		return fsm.Result{}, ErrNoLeader
	}
	if p.leader.IsLeader() {
		if id, _, _ := p.replica.State.View().Cluster(); id == "" {
			return fsm.Result{}, ErrNoLeader // the founder is about to commit the first entry; see ownTerm
		}
		return p.applyHere(ctx, r.Entry)
	}
	leader, known := p.leader.Leader()
	if !known || leader == p.id || r.Hops >= maxHops {
		return fsm.Result{}, ErrNoLeader
	}
	r.Hops++
	answer, err := p.forward.call(ctx, leader, r)
	return answer.Result, err
}

// applyHere commits an entry on the leader.
func (p *proposals) applyHere(ctx context.Context, data []byte) (fsm.Result, error) {
	if p.life.isStopping() {
		return fsm.Result{}, ErrStopped
	}
	if err := p.replica.Failure(); err != nil {
		return fsm.Result{}, fmt.Errorf("%w: %w", ErrNotApplied, err)
	}
	if err := p.stall.reason(); err != nil {
		return fsm.Result{}, err
	}
	if err := p.mayChange(ctx); err != nil {
		return fsm.Result{}, err
	}
	data, err := p.stamp(ctx, data) // anew at each try
	if err != nil {
		return fsm.Result{}, fmt.Errorf("%w: %w", ErrNotUnderstood, err)
	}
	p.stall.applying.Add(1)
	defer p.stall.applying.Add(-1)
	wait := p.raft.Append(ctx, data)
	bound, unbind := p.stall.bind(ctx)
	defer unbind()
	a, err := wait(bound)
	if err != nil {
		if trouble, ok := errors.AsType[*TroubleError](err); ok {
			return fsm.Result{}, &TroubleError{Kind: ErrUnknown, Sentence: trouble.Sentence} // it lies in the log
		}
		return fsm.Result{}, classify(err)
	}
	if a.Err != nil {
		return fsm.Result{}, fmt.Errorf("%w: %w", ErrUnknown, a.Err)
	}
	return a.Result, nil
}

// classify turns raft's words into certainty. Everything that is not known to be harmless is unknown.
func classify(err error) error {
	if consensus.NotAppended(err) {
		return fmt.Errorf("%w: %w", ErrNotApplied, err)
	}
	return fmt.Errorf("%w: %w", ErrUnknown, err)
}

// mayChange returns once this node may commit changes as a leader.
func (p *proposals) mayChange(ctx context.Context) error {
	select {
	case <-p.epochChecked:
		return nil
	default:
	}
	select {
	case <-p.epochChecked:
		return nil
	case <-p.life.stopping:
		return ErrStopped
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrNotApplied, ctx.Err())
	}
}

// refusesForRoom refuses a new experiment while too few voters have room for what follows from it. Starts, ends and cancels
// go through as long as anything does. A repeat of a submission that was taken gets its answer.
func (p *proposals) refusesForRoom(e fsm.Entry) error {
	why := p.diagnosis.OutOfSpace()
	if why.IsZero() || !addsExperiments(p.replica.State.View(), e) {
		return nil
	}
	if _, known := p.leader.Leader(); !known {
		return &TroubleError{Kind: ErrNoLeader, Sentence: p.diagnosis.leaderless()}
	}
	return &TroubleError{Kind: ErrNoRoom, Sentence: why}
}

// addsExperiments says whether an entry has a submission that is no repeat.
func addsExperiments(v fsm.View, e fsm.Entry) bool {
	switch c := e.Command.(type) {
	case *fsm.Submit, *fsm.ExtendSearch:
		return !v.Answered(e.By, e.Key)
	case *fsm.Group:
		return slices.ContainsFunc(c.Submissions, func(s fsm.Grouped) bool { return !v.Answered(s.By, s.Key) })
	}
	return false
}

// stamp dates an entry. No other machine's clock, and not this one's alone, says when something happens in the cluster.
func (p *proposals) stamp(ctx context.Context, data []byte) ([]byte, error) {
	p.clock.compareClocks(ctx)
	return fsm.Stamp(data, p.clock.Now())
}
