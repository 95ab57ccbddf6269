package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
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
	// stuckAfter is how long a handover may make no progress before it says so. That covers the time
	// in which other machines evict copies and measure their room.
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
}

// status is a machine's response about its handover.
type status struct {
	api.Handover
	Only exposure `json:"only"`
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
	refusal, responded := errors.AsType[*peer.StatusError](err)
	switch {
	case err == nil:
		st.Left = describe(v, node, st.Only)
		return st.Handover, nil
	case responded && refusal.Status == http.StatusNotFound, !responded && node != s.self && !s.Trees.Online()[node]:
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
		h.stuck, h.total, h.before = false, 0, s.copies.Sent()
		s.copies.SetLeaving(true)
		h.start <- struct{}{}
	}
	if h.stuck && (h.refused || time.Since(h.asked) > retryAfter) { // the user may have made room since the refusal
		h.stuck, h.retry = false, true
	}
	h.asked = time.Now()
	h.mu.Unlock()

	for range s.view().Open(s.self) { // before the survey, which then covers all that have ended
		st.Open++
	}
	staying := s.copies.Staying(ctx)
	if st.Only, err = s.onlyOn(ctx, s.self, staying, briefly); err != nil {
		return st, err
	}
	left, arrived := describe(s.view(), s.self, st.Only).Bytes, int64(0)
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
	h.total = max(h.total, left)
	st.State, st.Total = api.HandoverCopying, h.total
	st.Done = min(h.total, max(h.total-left, s.copies.Sent()-h.before)+arrived)
	if st.Only.items() == 0 {
		st.State = api.HandoverDone
	} else if h.stuck {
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
		tried := map[[2]string]bool{}
		items, sent, advanced := -1, int64(0), time.Now()
		for {
			began := time.Now()
			left, busy := s.handOverOnce(ctx, tried)
			if retry := s.takeRetry(); retry || busy || left != items || s.copies.Sent() != sent {
				items, sent, advanced = left, s.copies.Sent(), time.Now()
				if retry {
					clear(tried)
				}
			}
			if s.note(left, time.Since(advanced) > stuckAfter) || backoff.Sleep(ctx, min(max(time.Since(began), 500*time.Millisecond), stuckAfter/2)) != nil {
				break
			}
		}
	}
}

func (s *Service) takeRetry() (retry bool) {
	h := &s.handover
	h.mu.Lock()
	defer h.mu.Unlock()
	retry, h.retry = h.retry, false
	return retry
}

// note records the result of a pass, and reports whether that has ended the handover.
func (s *Service) note(left int, idle bool) (ended bool) {
	h := &s.handover
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stuck = idle && left > 0 && !h.retry
	ended = !s.draining() || idle && time.Since(h.asked) > abandonAfter
	if ended {
		h.asked = time.Time{}
		s.copies.SetLeaving(false)
	}
	return ended
}

// handOverOnce tries to copy all that is only here. It returns how many items that were, and whether
// transfers continue without it.
func (s *Service) handOverOnce(ctx context.Context, tried map[[2]string]bool) (items int, busy bool) {
	s.copies.Check(ctx, s.copies.Unchecked())
	staying := s.copies.Staying(ctx)
	x, err := s.onlyOn(ctx, s.self, staying, 0)
	for _, id := range x.Trees {
		busy = s.handOverTree(ctx, id, staying, tried) || busy
	}
	for _, d := range x.Code {
		err = cmp.Or(err, s.copies.HandOverCode(ctx, d, staying))
	}
	if err != nil && ctx.Err() == nil {
		s.Logger.InfoContext(ctx, "could not hand over all code yet", "error", err)
	}
	return x.items(), s.copies.HandOver(ctx, x.experiments()) || busy
}

// handOverTree asks the machine with the most room to fetch a tree, unless one is at it or all have
// failed. tried holds the pairs of tree and machine that were asked. It reports whether a copy is on
// its way.
func (s *Service) handOverTree(ctx context.Context, id string, staying map[string]bool, tried map[[2]string]bool) bool {
	t, health := s.view().Tree(id), s.Health()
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
