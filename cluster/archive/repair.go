package archive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// A repair looks at all runs. So while the machines stay the same, a round is skipped for each runsOfRound of them.
const (
	runsOfRound = 2000
	mostSkipped = 19
)

// repair gives runs that have ended, and trees, to those who should have them and do not: because somebody came, left, or lost its disk.
func (a *Archive) repair(ctx context.Context) error {
	var before [2][]string
	skip := 0
	return every(ctx, a.o.Patience/60, func() {
		present, awake := a.presence.now()
		if skip--; skip >= 0 && slices.Equal(present, before[0]) && slices.Equal(awake, before[1]) {
			return
		}
		ended, _ := a.o.Cluster.Made(0)
		a.addEnded(ended)
		a.adopt(ctx, present)
		due, kept := a.dueAt(present, awake)
		before, skip = [2][]string{present, awake}, min(kept/runsOfRound, mostSkipped)
		has := map[string]int{} // how many of those who should have a run have all that is here
		for _, node := range awake {
			if node == a.o.Self {
				continue
			}
			err := a.repairAt(ctx, node, due[node], present, has)
			if err != nil && ctx.Err() == nil && !errors.Is(err, errBusy) {
				a.o.Logger.Info("copies are not repaired yet", "on", node, "error", err)
			}
		}
		a.letGo(ctx, present, has)
	})
}

// letGo removes copies that others keep now, since a machine has joined or come back. Each file must be seen elsewhere first.
func (a *Archive) letGo(ctx context.Context, present []string, has map[string]int) {
	list, err := a.keptRuns()
	for _, run := range list {
		to := keepers(keyOf(run), run.Node, present, a.o.Copies)
		if !a.revOf(run).Ended || slices.Contains(to, a.o.Self) || has[keyOf(run)] < len(to) || !a.take(run) {
			continue
		}
		err = errors.Join(err, a.letGoRun(ctx, run, to))
		a.release(run)
	}
	if err != nil && ctx.Err() == nil {
		a.o.Logger.Warn("copies that others have are still here", "error", err)
	}
}

func (a *Archive) letGoRun(ctx context.Context, run runs.Ref, to []string) error {
	r, err := a.readRecord(run)
	if err != nil {
		return err
	}
	have := a.others(ctx, run, to)
	if slices.ContainsFunc(r.entries, func(e store.Entry) bool { return !e.Dropped && !have(e) }) {
		return nil // it is needed here
	}
	a.noteGone(run)
	if err := os.RemoveAll(a.runDir(run)); err != nil {
		return fmt.Errorf("remove a copy: %w", err)
	}
	return nil
}

// adopt ends the copies of runs whose machine is gone for good: nothing will be added to them.
func (a *Archive) adopt(ctx context.Context, present []string) {
	list, err := a.keptRuns()
	if err != nil {
		a.o.Logger.Warn("copies are not looked after", "error", err)
		return
	}
	for _, run := range list {
		if a.deleted(run) || slices.Contains(present, run.Node) || a.revOf(run).Ended || !a.o.Cluster.Over(run) || !a.take(run) {
			continue
		}
		err := a.adoptRun(ctx, run)
		a.release(run)
		if err != nil && ctx.Err() == nil {
			a.o.Logger.Warn("the copy of a run whose machine is gone is not complete yet", "token", run.Token, "error", err)
		}
	}
}

func (a *Archive) adoptRun(ctx context.Context, run runs.Ref) error {
	r, err := a.recordOf(run)
	if err != nil {
		return err
	}
	pins := a.store.Pin()
	defer pins.Release()
	tails, err := a.storeTails(ctx, run, pins)
	if err != nil {
		return err
	}
	r.put(tails...)
	r.Ended = true
	r.Rev++
	if err := a.writeRecord(r); err != nil {
		return err
	}
	return a.dropTails(run)
}

// dueAt gives the runs here that each other machine should have, and how many are here.
func (a *Archive) dueAt(present, awake []string) (due map[string][]rev, kept int) {
	a.recalled()
	a.mu.Lock()
	revs := maps.Clone(a.revs)
	a.mu.Unlock()
	due = map[string][]rev{}
	for r := range revs.all() {
		if !a.deleted(r.Run) && (r.Ended || r.Run.Node == a.o.Self || !slices.Contains(awake, r.Run.Node)) {
			for _, node := range keepers(keyOf(r.Run), r.Run.Node, present, a.o.Copies) {
				if node != r.Run.Node {
					due[node] = append(due[node], r)
				}
			}
		}
	}
	return due, len(revs)
}

// repairAt brings one machine what it should have and lacks.
func (a *Archive) repairAt(ctx context.Context, node string, due []rev, present []string, current map[string]int) error {
	const most = 500
	for part := range slices.Chunk(due, most) {
		q := question{Ask: askHas}
		for _, r := range part {
			q.Runs = append(q.Runs, r.Run)
		}
		has, err := a.peers.ask(ctx, node, q)
		if err != nil {
			return err
		}
		if len(has.Revs) != len(part) {
			return fmt.Errorf("hear node %s: %d answers to %d questions", node, len(has.Revs), len(part))
		}
		for i, r := range part {
			if has.Revs[i].Rev >= r.Rev {
				current[keyOf(r.Run)]++
				continue
			}
			if r.Run.Node == a.o.Self {
				a.addOwn(r.Run)
				a.lacking(r.Run, node)
				continue
			}
			if err := a.pass(ctx, r.Run, node); err != nil {
				return err
			}
		}
	}
	return a.repairTrees(ctx, node, present)
}

// pass gives a copy of this machine to another one.
func (a *Archive) pass(ctx context.Context, run runs.Ref, node string) error {
	r, err := a.readRecord(run)
	if err != nil {
		return err
	}
	return a.send(ctx, node, func(s *sender) error { return a.passRecord(ctx, s, r) })
}

func (a *Archive) passRecord(ctx context.Context, s *sender, r *record) error {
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
			a.o.Logger.Warn("a copy is damaged and not passed on", "token", run.Token, "path", e.Path, "error", err)
			r.entries[i].Dropped = true
			continue
		}
		if err != nil {
			return fmt.Errorf("pass on %s of attempt %s: %w", e.Path, run.Token, err)
		}
	}
	a.o.Logger.Info("a run was copied to another machine", "token", run.Token, "to", node, "bytes", s.sent)
	return s.commit(r, true)
}
