package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/ui/api"
)

const (
	// stuckAfter is how long a handover may make no progress before it says so. That covers the
	// time in which other machines evict copies and measure their room.
	stuckAfter = 10 * time.Second
	// retryAfter is the pause between two requests from which the second is a new try, not a poll.
	retryAfter = 2 * time.Second
	// abandonAfter is how long a handover that is done or stuck continues without a request.
	abandonAfter = 10 * time.Minute
	// progressTime limits a request for the progress.
	progressTime = 6 * time.Second
)

// handover is the state of this machine's handover.
type handover struct {
	start chan struct{}

	mu      sync.Mutex
	asked   time.Time // zero unless one is in progress
	stuck   bool
	refused bool // the last response said that it is stuck
	retry   bool // set by a new request for a stuck handover
	total   int64
	before  int64 // the bytes that the archive had sent at the start
	second  secondCopies
}

// status is a machine's response about its handover.
type status struct {
	api.Handover
	Only   exposure `json:"only"`
	Single exposure `json:"single"`
}

// HandOver implements server.Storage.
func (s *Service) HandOver(ctx context.Context, v fsm.View, node, by string) (api.Handover, error) {
	unavailable := api.Handover{State: api.HandoverUnavailable, Left: describe(v, node, exposure{})}
	limit := progressTime
	if !s.Trees.Online()[node] { // gossip may be wrong, so it gets a short try
		limit = time.Second
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	st, err := ask(ctx, s, node, handoverPath, by, s.progress)
	_, responded := errors.AsType[*peer.StatusError](err)
	switch {
	case err == nil:
		st.Left = describe(v, node, st.Only)
		if single := describe(v, node, st.Single); single.Summary != "" {
			st.SingleCopy = &single
		}
		return st.Handover, nil
	case !responded && node != s.self && !s.Trees.Online()[node]:
		return unavailable, nil
	}
	return unavailable, err
}

// progress starts this machine's handover on behalf of a user, or continues it.
func (s *Service) progress(ctx context.Context, by string) (st status, err error) {
	if err := s.drain(ctx, by); err != nil {
		return st, err
	}
	h := &s.handover
	h.mu.Lock()
	if h.asked.IsZero() {
		h.stuck = false
		h.total = 0
		h.before = s.copies.Sent()
		h.second = secondCopies{}
		s.copies.SetLeaving(true)
		h.start <- struct{}{}
	}
	if h.stuck && (h.refused || time.Since(h.asked) > retryAfter) { // the user may have made room since the refusal
		h.stuck = false
		h.retry = true
	}
	h.asked = time.Now()
	h.mu.Unlock()

	st.Open = s.open() // before the survey, which then covers all that have ended
	staying := s.copies.Staying(ctx)
	if st.Only, err = s.onlyOn(ctx, s.self, staying, briefly); err != nil {
		return st, err
	}
	left := describe(s.view(), s.self, st.Only).Bytes
	arrived := int64(0)
	if len(st.Only.Trees) > 0 {
		for _, cache := range s.Trees.Caches(ctx, slices.Collect(maps.Keys(staying))) {
			for _, in := range cache.Incoming {
				if slices.Contains(st.Only.Trees, in.Tree) {
					arrived += in.Done
				}
			}
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(staying) > 1 { // what has no copy yet is sent twice
		left += describe(s.view(), s.self, h.second.lacking).Bytes
	}
	h.total = max(h.total, left)
	st.State = api.HandoverCopying
	st.Total = h.total
	st.Done = min(h.total, max(h.total-left, s.copies.Sent()-h.before)+arrived)
	st.Single = h.second.lacking
	current := h.second.open == st.Open && maps.Equal(h.second.staying, staying)
	if st.Only.items() == 0 && current && h.second.over {
		st.State = api.HandoverDone
	} else if st.Only.items() > 0 && h.stuck {
		st.State = api.HandoverStuck
	}
	h.refused = st.State == api.HandoverStuck
	return st, nil
}

// drain keeps new runs from this machine, and waits until its replica knows all earlier ones.
func (s *Service) drain(ctx context.Context, by string) error {
	err := s.Member.Barrier(ctx)
	if err == nil && !s.draining() {
		_, err = s.Member.Propose(ctx, fsm.Entry{By: by, Command: &fsm.Drain{Node: s.self, On: true}})
	}
	if err != nil {
		return fmt.Errorf("drain the machine: %w", err)
	}
	return nil
}

// open returns the number of attempts that have not ended on this machine.
func (s *Service) open() int { return len(slices.Collect(s.view().Open(s.self))) }

func (s *Service) draining() bool {
	n := s.view().Node(s.self)
	return n != nil && n.Draining
}

// runHandovers copies for each handover that a request starts, until the machine is resumed.
func (s *Service) runHandovers(ctx context.Context) error {
	for {
		if err := chans.Wait(ctx, s.handover.start); err != nil {
			return err
		}
		s.handOver(ctx)
	}
}

// handOver makes first copies of everything, and then second ones, until the handover ends.
func (s *Service) handOver(ctx context.Context) {
	tried := map[[2]string]bool{}
	var first, second stall
	surveyed := s.copies.Sent() // the bytes sent before the last survey of all experiments
	for {
		began := time.Now()
		if s.takeRetry() {
			first, second = stall{}, stall{}
			clear(tried)
		}
		open := s.open()
		s.copies.Check(ctx, s.copies.Unchecked())
		staying := s.copies.Staying(ctx)
		only := s.lacking(ctx, staying)
		next := s.findSecondCopies(ctx, staying)
		next.open = open
		hasFirst := only.items() == only.Unchecked
		stalled := second.lasts(next.lacking.items(), s.copies.Sent())
		hasSecond := next.lacking.items()+only.Unchecked == 0
		next.over = hasFirst && (hasSecond || stalled || len(staying) < 2)
		mayEnd := next.over && open == 0 && s.draining() // a running job never stops sending
		if sent := s.copies.Sent(); mayEnd && len(staying) > 1 && sent != surveyed {
			// The new copies may displace others, and nobody tells this machine.
			_ = backoff.Sleep(ctx, stuckAfter/2) // the next pass notices a cancellation
			surveyed = sent
			s.copies.SetLeaving(true)
			continue
		}
		s.handover.mu.Lock()
		s.handover.second = next
		s.handover.mu.Unlock()

		busy := s.handOverInputs(ctx, only, staying, tried)
		busy = s.copies.HandOver(ctx, only.experiments(), false) || busy
		if !hasFirst || (!next.over && s.makeSecondCopies(ctx, next, tried)) {
			second = stall{}
		}
		if busy || (hasFirst && !next.over) {
			first = stall{}
		}
		pause := min(max(time.Since(began), 500*time.Millisecond), stuckAfter/2)
		if s.note(only.items(), first.lasts(only.items(), s.copies.Sent())) || backoff.Sleep(ctx, pause) != nil {
			break
		}
	}
}

// stall notices when copying makes no progress.
type stall struct {
	items int
	sent  int64
	since time.Time
}

// lasts reports whether the items left and the bytes sent have been the same for stuckAfter.
func (s *stall) lasts(items int, sent int64) bool {
	if s.since.IsZero() || items != s.items || sent != s.sent {
		*s = stall{items, sent, time.Now()}
	}
	return time.Since(s.since) > stuckAfter
}

func (s *Service) takeRetry() (retry bool) {
	h := &s.handover
	h.mu.Lock()
	defer h.mu.Unlock()
	retry = h.retry
	h.retry = false
	return retry
}

// note records the result of a pass, and reports whether that has ended the handover.
func (s *Service) note(left int, idle bool) (ended bool) {
	h := &s.handover
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stuck = idle && left > 0 && !h.retry
	ended = !s.draining() || (idle && time.Since(h.asked) > abandonAfter)
	if ended {
		h.asked = time.Time{}
		s.copies.SetLeaving(false)
	}
	return ended
}

// lacking returns what this machine has, and none of some others.
func (s *Service) lacking(ctx context.Context, others map[string]bool) exposure {
	x, _ := s.onlyOn(ctx, s.self, others, 0) // progress reports the error
	return x
}

// handOverInputs tries to copy the trees and the code of an exposure to one of some machines. It
// reports whether transfers continue without it.
func (s *Service) handOverInputs(ctx context.Context, x exposure, to map[string]bool, tried map[[2]string]bool) (busy bool) {
	for _, id := range x.Trees {
		busy = s.handOverTree(ctx, id, to, tried) || busy
	}
	var err error
	for _, d := range x.Code {
		codeErr := s.copies.HandOverCode(ctx, d, to)
		err = cmp.Or(err, codeErr)
	}
	if err != nil && ctx.Err() == nil {
		s.Logger.InfoContext(ctx, "could not hand over all code yet", "error", err)
	}
	return busy
}

// handOverTree asks the machine with the most room to fetch a tree, unless one is at it or all have
// failed. tried holds the pairs of tree and machine that were asked. It reports whether a copy is
// on its way.
func (s *Service) handOverTree(ctx context.Context, id string, staying map[string]bool, tried map[[2]string]bool) bool {
	t := s.view().Tree(id)
	health := s.Health()
	var candidates []string
	for node := range staying {
		if h := t.Holder(node); h != nil && h.State == fsm.HolderWanted && h.Requested {
			return true
		}
		if !tried[[2]string{id, node}] {
			candidates = append(candidates, node)
		}
	}
	if t == nil || len(candidates) == 0 {
		return false
	}
	to := slices.MaxFunc(candidates, func(a, b string) int { return cmp.Compare(health[a].Inputs.Room, health[b].Inputs.Room) })
	_, err := s.Member.Propose(ctx, fsm.Entry{By: s.self, Command: &fsm.WantTree{Tree: id, Nodes: []string{to}, Requested: true, Admin: true}})
	tried[[2]string{id, to}] = err == nil
	return true
}
