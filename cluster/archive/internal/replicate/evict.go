package replicate

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/passes"
)

// FullWarning tells administrators that the archive accepts nothing.
const FullWarning = "the archive is full, so files from other machines are not replicated here; see cvlab storage, and free disk space or increase --archive-size"

// keepSpace prunes the store, and evicts copies while the archive exceeds its budget.
func (s *Service) keepSpace(ctx context.Context) error {
	var before plan.Room
	var pause time.Duration
	awaitDemand := func(ctx context.Context) { s.Space.Budget.Await(ctx, pause) }
	for s.Passes.Pause(ctx, passes.ArchiveSpace, awaitDemand) == nil {
		begun := time.Now()
		excess, err := s.makeRoom(ctx, before[plan.Bulk] > 0)
		if err != nil && ctx.Err() == nil && !errors.Is(err, peer.ErrBusy) {
			s.Logger.Warn("could not free space in the archive", "error", err)
		}
		if excess[plan.Essential] > 0 && before[plan.Essential] <= 0 {
			s.Logger.Warn(FullWarning)
		}
		before = excess
		pause = max(catalog.MeasureEvery, min(5*time.Since(begun), time.Minute))
		if errors.Is(err, peer.ErrBusy) {
			pause = rand.N(pause) // another machine evicts the same experiment
		}
	}
	return nil
}

// makeRoom frees garbage first, then unneeded code, then surplus copies, and then one tier after
// the other. It returns the excess that nothing could free.
func (s *Service) makeRoom(ctx context.Context, wasOver bool) (excess plan.Room, err error) {
	if err := s.Catalog.Recreate(); err != nil {
		return excess, err
	}
	excess, prune := s.Space.Measure()
	if excess[plan.Bulk] > 0 {
		var trees int
		trees, err = s.Trees.Evict()
		prune = prune || trees > 0 || !wasOver
	}
	for below := plan.Extra; ctx.Err() == nil && below <= plan.Tiers; {
		if prune {
			if perr := s.Space.Prune(ctx); perr != nil {
				return excess, perr // evicting more would free nothing either
			}
			excess, _ = s.Space.Measure()
		}
		over := excess[max(below-1, plan.Extra)]
		if over <= 0 {
			break
		}
		freed, eerr := s.evict(ctx, plan.Eviction{Bytes: over, Below: below})
		prune = freed > 0
		switch {
		case prune:
			s.Logger.Info("evicted copies that other machines have verified", "bytes", freed)
			below = plan.Extra                           // more verifiers may be reachable by now
			_ = backoff.Sleep(ctx, 100*time.Millisecond) // the transfers that have pinned them end
		case eerr != nil:
			return plan.Room{}, eerr // try again before more valuable copies go
		default:
			if below < plan.Tiers {
				s.Space.Exhausted(below, time.Now().Add(s.Patience/6))
			}
			below++
		}
	}
	return excess, err
}

// evict drops copies of the oldest experiments, and returns their size. It fails only with
// peer.ErrBusy, if it could not decide about one yet.
func (s *Service) evict(ctx context.Context, want plan.Eviction) (freed int64, busy error) {
	_, awake := s.Topo.Machines()
	for _, experiment := range s.Catalog.Experiments() {
		if freed >= want.Bytes || ctx.Err() != nil {
			break
		}
		// The repair rounds drop the surplus of all but the unfinished experiments.
		packed := s.Catalog.Packed(experiment)
		needed := slices.ContainsFunc(s.Catalog.Runs(experiment), func(sum catalog.Summary) bool { return s.Catalog.Status(sum.Run).Needed })
		if !needed && (want.Below == plan.Extra || packed[want.Below-1] == 0) {
			continue
		}
		scope := catalog.Scope{Experiment: experiment}
		p, err := s.reconcile(ctx, task{scope: scope, holders: awake, evict: plan.Eviction{Bytes: want.Bytes - freed, Below: want.Below}})
		if errors.Is(err, peer.ErrBusy) {
			busy = peer.ErrBusy
		}
		if len(p.Sends) > 0 {
			s.Queue.Add(scope, 0)
		}
		for _, d := range p.Drops {
			if d.From&plan.Packed != 0 {
				freed += d.Content.Size
			}
		}
	}
	return freed, busy
}

// DeleteCopies implements Archive.DeleteCopies.
func (s *Service) DeleteCopies(ctx context.Context) (removed int, failed error) {
	for _, experiment := range s.Catalog.Experiments() {
		for _, sum := range s.Catalog.Runs(experiment) {
			if !s.Topo.Deleted(sum.Run) {
				continue
			}
			var err error
			if sum.Run.Node != s.Topo.Self && s.Catalog.Owns(sum.Run) { // the machine had another ID
				err = s.Catalog.Files.Delete(sum.Run)
			}
			if err == nil {
				err = s.Catalog.Remove(sum.Run)
			}
			failed = errors.Join(failed, err)
			if err == nil {
				removed++
			}
		}
	}
	if s.Catalog.HasForgotten() || removed > 0 {
		failed = errors.Join(failed, s.Space.Prune(ctx))
	}
	return removed, failed
}
