package replicate

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
)

// Unchecked implements Redundancy.Unchecked.
func (s *Service) Unchecked() []uint64 {
	ended, now := s.Topo.Cluster.Made(s.checked.Load())
	for _, run := range append(ended, s.Topo.Cluster.Running()...) {
		if s.Catalog.Summary(run).Run != run { // the loops have not seen it yet
			s.register(run)
		}
	}
	s.checked.Store(now)
	return s.Catalog.Unchecked()
}

// Check implements Redundancy.Check.
func (s *Service) Check(ctx context.Context, experiments []uint64) {
	s.each(ctx, experiments, func(t task) {
		_, _, _ = s.decide(ctx, t) // after an error, the experiment stays unchecked
	})
}

// HandOver implements Redundancy.HandOver.
func (s *Service) HandOver(ctx context.Context, experiments []uint64, second bool) bool {
	var busy atomic.Bool
	s.each(ctx, s.byUrgency(experiments, nil), func(t task) {
		t.second = second
		_, err := s.reconcile(ctx, t)
		if errors.Is(err, peer.ErrBusy) {
			busy.Store(true)
		} else if err != nil && ctx.Err() == nil {
			s.Logger.Info("could not hand over an experiment yet", "experiment", t.scope.Experiment, "error", err)
		}
		s.Catalog.Outdate(t.scope.Experiment)
	})
	return busy.Load()
}

// each calls do for some experiments, a few at a time, until ctx ends.
func (s *Service) each(ctx context.Context, experiments []uint64, do func(task)) {
	_, awake := s.Topo.Machines()
	var g errgroup.Group
	g.SetLimit(workers)
	for _, experiment := range experiments {
		if ctx.Err() != nil {
			break
		}
		g.Go(func() error {
			do(task{scope: catalog.Scope{Experiment: experiment}, holders: awake})
			return nil
		})
	}
	_ = g.Wait() // nothing returns an error
}

// SetLeaving implements Redundancy.SetLeaving.
func (s *Service) SetLeaving(leaving bool) {
	s.Leaving.Store(leaving)
	if leaving {
		s.Catalog.Outdate(s.Catalog.Experiments()...)
	}
}

// Staying implements Redundancy.Staying.
func (s *Service) Staying(ctx context.Context) map[string]bool {
	_, awake := s.Topo.Machines()
	staying := map[string]bool{}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, node := range slices.DeleteFunc(awake, func(node string) bool { return node == s.Topo.Self }) {
		asking.Go(func() {
			reply, err := s.Topo.Pool.Ask(ctx, node, peer.Request{Ask: peer.AskVersions})
			if err == nil && !reply.Leaving {
				mu.Lock()
				defer mu.Unlock()
				staying[node] = true
			}
		})
	}
	asking.Wait()
	return staying
}
