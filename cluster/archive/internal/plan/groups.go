package plan

import (
	"slices"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Group is the part of an experiment that the same machines have.
type Group struct {
	Holders []string // sorted
	Bytes   int64
	Files   int
}

// Groups divides an experiment by the machines that have its parts. known lists its runs, also
// those without a snapshot. Content that no machine in view has may be on any of the absent ones.
func Groups(in Input, known []runs.Ref, absent []string) (groups []Group) {
	add := func(holders []string, bytes int64, files int) {
		if len(holders) == 0 {
			return // it is lost already
		}
		slices.Sort(holders)
		i := slices.IndexFunc(groups, func(g Group) bool { return slices.Equal(g.Holders, holders) })
		if i < 0 {
			i = len(groups)
			groups = append(groups, Group{Holders: holders})
		}
		groups[i].Bytes += bytes
		groups[i].Files += files
	}
	having := func(has func(*Machine) bool) (ids []string) {
		for _, m := range in.Machines {
			if has(m) {
				ids = append(ids, m.ID)
			}
		}
		return ids
	}

	_, items := in.wanted()
	for _, it := range items {
		holders := having(func(m *Machine) bool { return m.Holds[it.Content].Counts() })
		if len(holders) == 0 {
			holders = slices.Clone(absent)
		}
		add(holders, it.Size, 1)
	}
	for _, run := range known {
		final := snapshot.Best(in.Snapshots, run, snapshot.Final)
		isFinal := func(id snapshot.ID) bool { return id.Run == run && id.Label == snapshot.Final }
		add(having(func(m *Machine) bool { return slices.ContainsFunc(m.Knows, isFinal) }), 0, 0)
		switch owner := in.Owner(run); {
		case final.Rev > 0 && !final.Adopted() && len(final.Skipped) == 0: // it lists the whole directory
		case owner != nil:
			add([]string{owner.ID}, 0, 0)
		case slices.Contains(absent, run.Node):
			add([]string{run.Node}, 0, 0)
		}
	}
	return groups
}
