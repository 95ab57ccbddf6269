package archive

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// A repair round scans all runs. While the set of machines is unchanged, one round is therefore
// skipped per runsOfRound runs.
const (
	runsOfRound = 2000
	mostSkipped = 19
)

// repairer restores the number of copies after machines join, leave or lose data.
type repairer struct {
	patience   time.Duration
	store      *store.Store
	topo       *topology
	catalog    *catalog
	transport  *transport
	trees      *treeStore
	reader     *reader
	replicator *replicator
	logger     *slog.Logger
}

// repair copies finished runs and trees to the machines that should have them but do not, because a
// machine joined, left or lost its disk.
func (rep *repairer) repair(ctx context.Context) error {
	var before [2][]string
	skip := 0
	return every(ctx, rep.patience/60, func() {
		present, awake := rep.topo.presence.now()
		if skip--; skip >= 0 && slices.Equal(present, before[0]) && slices.Equal(awake, before[1]) {
			return
		}
		ended, _ := rep.topo.cluster.Made(0)
		rep.replicator.addEnded(ended)
		rep.adopt(ctx, present)
		due, kept := rep.dueAt(present, awake)
		before, skip = [2][]string{present, awake}, min(kept/runsOfRound, mostSkipped)
		has := map[string]int{} // per run, how many keepers are up to date
		for _, node := range awake {
			if node == rep.topo.self {
				continue
			}
			err := rep.repairAt(ctx, node, due[node], present, has)
			if err != nil && ctx.Err() == nil && !errors.Is(err, errBusy) {
				rep.logger.Info("copies are not repaired yet", "on", node, "error", err)
			}
		}
		rep.letGo(ctx, present, has)
	})
}

// letGo removes copies that other machines are now responsible for, because a machine joined or
// came back. Each file must first be confirmed to exist elsewhere.
func (rep *repairer) letGo(ctx context.Context, present []string, has map[string]int) {
	list, err := rep.catalog.keptRuns()
	for _, run := range list {
		to := keepers(keyOf(run), run.Node, present, rep.topo.copies)
		if !rep.catalog.revOf(run).Ended || slices.Contains(to, rep.topo.self) || has[keyOf(run)] < len(to) || !rep.catalog.take(run) {
			continue
		}
		err = errors.Join(err, rep.letGoRun(ctx, run, to))
		rep.catalog.release(run)
	}
	if err != nil && ctx.Err() == nil {
		rep.logger.Warn("could not remove redundant copies", "error", err)
	}
}

func (rep *repairer) letGoRun(ctx context.Context, run runs.Ref, to []string) error {
	r, err := rep.catalog.readRecord(run)
	if err != nil {
		return err
	}
	if _, err := rep.catalog.readPoint(run); err == nil && rep.topo.needed(run) {
		return nil // the other machines may have only the single files
	}
	have := rep.reader.others(ctx, run, to)
	if slices.ContainsFunc(r.entries, func(e store.Entry) bool { return !e.Dropped && !have(e) }) {
		return nil // this copy is still needed
	}
	rep.catalog.noteGone(run)
	if err := os.RemoveAll(rep.catalog.runDir(run)); err != nil {
		return fmt.Errorf("remove a copy: %w", err)
	}
	return nil
}

// adopt finalizes the copies of runs whose machine is permanently gone, since nothing will be added
// to them.
func (rep *repairer) adopt(ctx context.Context, present []string) {
	list, err := rep.catalog.keptRuns()
	if err != nil {
		rep.logger.Warn("could not maintain copies", "error", err)
		return
	}
	for _, run := range list {
		if rep.topo.deleted(run) || slices.Contains(present, run.Node) || rep.catalog.revOf(run).Ended || !rep.topo.cluster.Over(run) || !rep.catalog.take(run) {
			continue
		}
		err := rep.adoptRun(ctx, run)
		rep.catalog.release(run)
		if err != nil && ctx.Err() == nil {
			rep.logger.Warn("the copy of a run whose machine is gone is not complete yet", "token", run.Token, "error", err)
		}
	}
}

func (rep *repairer) adoptRun(ctx context.Context, run runs.Ref) error {
	r, err := rep.catalog.recordOf(run)
	if err != nil {
		return err
	}
	pins := rep.store.Pin()
	defer pins.Release()
	tails, err := rep.catalog.storeTails(ctx, run, pins)
	if err != nil {
		return err
	}
	r.put(tails...)
	r.Ended, r.Verdict = true, nil // the final state has not arrived completely
	r.Rev++
	if err := rep.catalog.writeRecord(r); err != nil {
		return err
	}
	return rep.catalog.dropTails(run)
}

// dueAt returns the local runs that each other machine should have, and the number of runs stored
// here.
func (rep *repairer) dueAt(present, awake []string) (due map[string][]rev, kept int) {
	revs := rep.catalog.allRevs()
	due = map[string][]rev{}
	for r := range revs.all() {
		if !rep.topo.deleted(r.Run) && (r.Ended || r.Run.Node == rep.topo.self || !slices.Contains(awake, r.Run.Node)) {
			for _, node := range keepers(keyOf(r.Run), r.Run.Node, present, rep.topo.copies) {
				if node != r.Run.Node {
					due[node] = append(due[node], r)
				}
			}
		}
	}
	return due, len(revs)
}

// repairAt sends one machine the copies that it should have but lacks.
func (rep *repairer) repairAt(ctx context.Context, node string, due []rev, present []string, current map[string]int) error {
	const most = 500
	for part := range slices.Chunk(due, most) {
		q := question{Ask: askHas}
		for _, r := range part {
			q.Runs = append(q.Runs, r.Run)
		}
		has, err := rep.topo.peers.ask(ctx, node, q)
		if err != nil {
			return err
		}
		if len(has.Revs) != len(part) {
			return fmt.Errorf("receive from node %s: %d responses to %d requests", node, len(has.Revs), len(part))
		}
		for i, r := range part {
			if has.Revs[i].Rev >= r.Rev {
				current[keyOf(r.Run)]++
				continue
			}
			if r.Run.Node == rep.topo.self {
				rep.replicator.addOwn(r.Run)
				rep.replicator.lacking(r.Run, node)
				continue
			}
			if err := rep.pass(ctx, r.Run, node); err != nil {
				return err
			}
		}
	}
	return rep.trees.repairTrees(ctx, node, present)
}

// pass sends this machine's copy of a run to another machine.
func (rep *repairer) pass(ctx context.Context, run runs.Ref, node string) error {
	r, err := rep.catalog.readRecord(run)
	if err != nil {
		return err
	}
	return rep.transport.send(ctx, node, func(s *sender) error { return rep.passRecord(ctx, s, r) })
}

func (rep *repairer) passRecord(ctx context.Context, s *sender, r *record) error {
	run, node := r.Run, s.link.node
	theirs, err := s.begin(run)
	if err != nil {
		return err
	}
	if theirs.Rev >= r.Rev {
		return nil
	}
	for i, e := range r.entries {
		if was, ok := theirs.entry(e.Path); ok && was.Content == e.Content && !was.Dropped {
			r.entries[i].Dropped = false
			continue
		}
		if e.Dropped {
			continue
		}
		err := s.stored(ctx, e.Content)
		if errors.Is(err, store.ErrDamaged) || errors.Is(err, store.ErrMissing) {
			rep.logger.Warn("not replicating a damaged copy", "token", run.Token, "path", e.Path, "error", err)
			r.entries[i].Dropped = true
			continue
		}
		if err != nil {
			return fmt.Errorf("replicate %s of attempt %s: %w", e.Path, run.Token, err)
		}
	}
	if point, err := rep.catalog.readPoint(run); err == nil {
		if err := s.point(ctx, point); err != nil && !errors.Is(err, store.ErrMissing) && !errors.Is(err, store.ErrDamaged) {
			return err
		}
	}
	rep.logger.Info("a run was copied to another machine", "token", run.Token, "to", node, "bytes", s.sent)
	return s.commit(r, true)
}
