package replicate

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster/archive/internal/capture"
	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/code"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/passes"
)

// Service runs the loops that keep this machine's copies in order.
type Service struct {
	*Reconciler
	Queue *Queue
	Trees *code.Trees
	// Patience is how long a machine may be away before its copies are made again.
	Patience time.Duration
	// Passes is nil outside tests.
	Passes *passes.Control

	checked atomic.Uint64 // the log index up to which Unchecked has registered runs
}

// Run blocks until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.Queue.run(ctx, s.Reconciler) })
	g.Go(func() error { return s.follow(ctx) })
	g.Go(func() error { return s.repair(ctx) })
	g.Go(func() error { return s.keepSpace(ctx) })
	return g.Wait()
}

// follow watches the jobs of this machine, and queues their experiments when they change.
func (s *Service) follow(ctx context.Context) error {
	var work sync.WaitGroup
	defer work.Wait()
	cluster := s.Topo.Cluster
	feed := &feeder{Reconciler: s.Reconciler, patience: s.Patience}
	seen := uint64(0)
	defer func() { // the machine may come back under another ID
		ended, _ := cluster.Made(seen)
		for _, run := range append(ended, cluster.Running()...) {
			s.register(run)
		}
	}()
	// The pause also comes after a change: the start of a run is more urgent than its copies.
	for ; ctx.Err() == nil; _ = capture.Tick(ctx) {
		changed := cluster.Changed()
		running := cluster.Running()
		for _, run := range running {
			s.Archiver.Watch(ctx, run, &work)
		}
		feed.update(ctx, running, &work)
		ended, now := cluster.Made(seen)
		if seen == 0 { // the repair rounds take care of older runs
			ended = ended[max(0, len(ended)-100):]
		}
		seen = now
		for _, run := range ended {
			s.register(run)
			// A change to an experiment with one attempt, such as a tag, can wait for a repair
			// round.
			urgent := !s.Catalog.Summary(run).Ended || len(s.Catalog.Runs(run.Experiment)) > 1
			if urgent {
				s.Queue.Add(catalog.Scope{Experiment: run.Experiment}, 0)
			}
		}
		if len(running) == 0 {
			select {
			case <-ctx.Done():
			case <-changed:
			case <-time.After(5 * time.Second):
			}
		}
	}
	return nil
}

func (s *Service) register(run runs.Ref) {
	if err := s.Catalog.Own(run); err != nil {
		s.Logger.Debug("could not register a run in the archive", "experiment", run.Experiment, "error", err)
	}
}
