package storage

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/fsm"
)

// secondCopies is what a leaving machine has, and fewer than two of those that stay.
type secondCopies struct {
	// byHolder has what would be lost with each staying machine.
	byHolder map[string]exposure
	// lacking is all of that, except for running experiments, which never stop changing.
	lacking exposure
	// over is set if there is nothing to wait for: no copy is lacking, or no machine takes one.
	over bool
	// The result is valid while the same machines stay, and as many attempts are open here.
	staying map[string]bool
	open    int
}

func without(nodes map[string]bool, node string) map[string]bool {
	others := maps.Clone(nodes)
	delete(others, node)
	return others
}

func (s *Service) findSecondCopies(ctx context.Context, staying map[string]bool) secondCopies {
	v := s.view()
	byHolder := map[string]exposure{}
	var all exposure
	for node := range staying {
		x := s.lacking(ctx, without(staying, node))
		// A tree whose original stays is only copied on demand.
		x.Trees = slices.DeleteFunc(x.Trees, func(id string) bool {
			return slices.ContainsFunc(v.Tree(id).Sources(), func(h fsm.Holder) bool { return h.Original && staying[h.Node] })
		})
		byHolder[node] = x
		all.Runs = append(all.Runs, x.Runs...)
		all.Trees = append(all.Trees, x.Trees...)
		all.Code = append(all.Code, x.Code...)
	}
	all = all.settled(v, s.self)
	all.Runs = slices.DeleteFunc(all.Runs, func(run archive.Exposed) bool { return v.Experiment(run.Experiment).Status == fsm.Running })
	slices.Sort(all.Trees)
	all.Trees = slices.Compact(all.Trees)
	slices.SortFunc(all.Code, func(a, b archive.Digest) int { return bytes.Compare(a[:], b[:]) })
	all.Code = slices.Compact(all.Code)
	return secondCopies{byHolder: byHolder, lacking: all, staying: staying}
}

// makeSecondCopies tries to make the copies, and reports whether transfers continue without it.
func (s *Service) makeSecondCopies(ctx context.Context, c secondCopies, tried map[[2]string]bool) (busy bool) {
	for node, x := range c.byHolder {
		busy = s.handOverInputs(ctx, x, without(c.staying, node), tried) || busy
	}
	return s.copies.HandOver(ctx, c.lacking.experiments(), true) || busy
}
