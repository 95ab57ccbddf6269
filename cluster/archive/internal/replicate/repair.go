package replicate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/executor/lib/passes"
)

const (
	// While no machine comes or goes, one round is skipped per experimentsPerRound experiments.
	experimentsPerRound = 2000
	mostSkipped         = 19
	// Every spotCheckRounds rounds, spotChecks unchanged experiments are reconciled in turn,
	// because users can remove files from run directories without the catalog noticing.
	spotChecks, spotCheckRounds = 50, 10
)

// settled describes the cluster when an experiment last needed nothing that this machine could do.
type settled struct {
	fingerprint store.Digest
	short       plan.Room
}

// repair restores the number of copies after machines join, leave or lose data.
func (s *Service) repair(ctx context.Context) error {
	done := map[uint64]settled{}
	turn := 0
	skip := 0
	var machines string
	var rounds int
	for pause := time.Duration(0); s.Passes.Sleep(ctx, passes.ArchiveRepair, pause) == nil; pause = s.Patience / 60 {
		present, awake := s.Topo.Machines()
		skip--
		if skip >= 0 && machines == fmt.Sprint(present, awake) {
			continue
		}
		ended, _ := s.Topo.Cluster.Made(0)
		for _, run := range ended {
			s.register(run)
		}
		experiments := s.Catalog.Experiments()
		machines = fmt.Sprint(present, awake)
		skip = min(len(experiments)/experimentsPerRound, mostSkipped)
		rounds++
		if rounds%spotCheckRounds == 0 {
			for range min(spotChecks, len(experiments)) {
				turn++
				delete(done, experiments[turn%len(experiments)])
			}
		}
		r := s.askVersions(ctx, experiments, present, awake)
		s.repairTrees(ctx, r)
		for _, experiment := range s.due(r, done) {
			// A round can take hours, and the loss of a machine changes what is urgent.
			if ctx.Err() != nil || machines != fmt.Sprint(s.Topo.Machines()) {
				break
			}
			i, _ := slices.BinarySearch(experiments, experiment)
			t := task{scope: catalog.Scope{Experiment: experiment}, holders: r.holders(i)}
			if p, ok := s.Queue.handle(ctx, s.Reconciler, entry{task: t}); ok {
				done[experiment] = settled{s.fingerprint(r, i, p.Short), p.Short}
			}
		}
	}
	return nil
}

// due returns the experiments that a round must reconcile, the most urgent first.
func (s *Service) due(r round, done map[uint64]settled) (experiments []uint64) {
	copies := map[uint64]int{}
	for i, experiment := range r.experiments {
		before := done[experiment]
		if s.waits(r, experiment) || s.fingerprint(r, i, before.short) == before.fingerprint {
			continue
		}
		experiments = append(experiments, experiment)
		copies[experiment] = len(r.holders(i))
	}
	awake := map[string]bool{}
	for _, node := range r.awake {
		awake[node] = true
	}
	for _, only := range s.Catalog.OnlyOn(s.Topo.Self, awake) {
		copies[only.Experiment] = 1 // other holders have only its names, or some of its files
	}
	return s.byUrgency(experiments, copies)
}

// byUrgency orders experiments by the fewest copies, then important ones first, then the newest.
func (s *Service) byUrgency(experiments []uint64, copies map[uint64]int) []uint64 {
	tiers := map[uint64]plan.Tier{}
	for _, experiment := range experiments {
		for _, sum := range s.Catalog.Runs(experiment) {
			tiers[experiment] = max(tiers[experiment], s.Catalog.Status(sum.Run).Tier(plan.Resumable))
		}
	}
	return slices.SortedFunc(slices.Values(experiments), func(a, b uint64) int {
		return cmp.Or(cmp.Compare(copies[a], copies[b]), cmp.Compare(tiers[b], tiers[a]), cmp.Compare(b, a))
	})
}

// round is what the machines have reported at the start of a repair round.
type round struct {
	experiments    []uint64
	present, awake []string
	copies         int
	replies        map[string]peer.Response // of the machines that have responded
}

func (s *Service) askVersions(ctx context.Context, experiments []uint64, present, awake []string) round {
	r := round{experiments, present, slices.Sorted(slices.Values(awake)), s.Topo.Copies(), map[string]peer.Response{}}
	for _, node := range awake {
		if node == s.Topo.Self {
			r.replies[node] = s.Versions(experiments)
		} else if reply, err := s.Topo.Pool.Ask(ctx, node, peer.Request{Ask: peer.AskVersions, Experiments: experiments}); err == nil && len(reply.Versions) == len(experiments) {
			r.replies[node] = reply
		}
	}
	return r
}

// holders returns the machines that have, or may have, something of the i-th experiment.
func (r round) holders(i int) []string {
	return slices.DeleteFunc(slices.Clone(r.awake), func(node string) bool {
		reply, ok := r.replies[node]
		return ok && reply.Versions[i] == 0
	})
}

// fingerprint changes with everything that can change the plan of the i-th experiment.
func (s *Service) fingerprint(r round, i int, short plan.Room) store.Digest {
	text := fmt.Append(nil, r.copies)
	for _, sum := range s.Catalog.Runs(r.experiments[i]) {
		text = fmt.Append(text, s.Catalog.Status(sum.Run), s.Topo.Over(sum.Run))
	}
	for _, node := range r.awake {
		reply, ok := r.replies[node]
		if ok && reply.Versions[i] != 0 {
			text = fmt.Append(text, node, reply.Versions[i])
		}
		for tier, size := range short {
			if size > 0 && (!ok || (!reply.Leaving && reply.Room[tier] >= size)) {
				text = fmt.Append(text, node, tier)
			}
		}
	}
	return store.Sum(text)
}

// waits reports whether a machine that probably has an experiment is expected back, so that a
// restart moves no data. New snapshots do not wait; they go to other machines.
func (s *Service) waits(r round, experiment uint64) bool {
	if len(r.present) == len(r.awake) {
		return false
	}
	likely := peer.Prefer(experiment, r.present)[:min(r.copies, len(r.present))]
	for _, sum := range s.Catalog.Runs(experiment) {
		if !sum.Ended && s.Catalog.Owns(sum.Run) {
			return false
		}
		likely = append(likely, sum.Run.Node)
	}
	return slices.ContainsFunc(likely, func(node string) bool { return slices.Contains(r.present, node) && !slices.Contains(r.awake, node) })
}

// repairTrees copies shipped code to the preferred machines that have room.
func (s *Service) repairTrees(ctx context.Context, r round) {
	candidates := slices.DeleteFunc(slices.Clone(r.present), func(node string) bool {
		reply, ok := r.replies[node]
		refuses := ok && (reply.Leaving || reply.Room[plan.Essential] <= 0)
		return refuses || s.Topo.Failures.Avoids(node)
	})
	for _, node := range r.awake {
		if node == s.Topo.Self {
			continue
		}
		if err := s.Trees.Repair(ctx, node, candidates); err != nil && ctx.Err() == nil {
			s.Logger.Info("copies of code are not repaired yet", "on", node, "error", err)
		}
	}
}
