package fsm

import (
	"cmp"
	"slices"
)

// DiskUsage calls add with the current size of each attempt's files, keyed by the day on which the
// attempt started. The sum over all days equals DiskOf.
func (v View) DiskUsage(add func(k UsageKey, bytes uint64)) {
	for _, a := range v.attempts.all() {
		e := v.experiments.get(a.Experiment)
		if e == nil || a.DiskBytes == 0 {
			continue
		}
		at := e.began(a)
		if a.StartedAt.IsZero() {
			at = cmp.Or(a.AssignedAt, at)
		}
		add(v.redactUsage(UsageKey{Day: DayOf(at), User: e.User, Project: e.Project, Node: a.Node}), a.DiskBytes)
	}
}

// TreeDisk returns the space in bytes that cvlab's copies of each user's trees of a kind occupy.
// A tree counts once however many machines hold it, and files that versions share count once.
func (v View) TreeDisk(kind TreeKind) map[string]uint64 {
	type lineage struct{ owner, name string }
	var copied []*Tree
	for _, t := range v.trees.all() {
		if t.Kind == kind && slices.ContainsFunc(t.Holders, func(h Holder) bool { return h.State == HolderComplete && !h.Original }) {
			copied = append(copied, t)
		}
	}
	slices.SortStableFunc(copied, func(a, b *Tree) int { return a.CreatedAt.Compare(b.CreatedAt) })
	used, counted := map[string]uint64{}, map[lineage]uint64{}
	for _, t := range copied {
		l := lineage{t.Owner, cmp.Or(t.Lineage, t.ID)}
		added := t.Occupied() - min(t.SharedBytes, t.Occupied(), counted[l])
		used[t.Owner] += added
		counted[l] += added
	}
	return used
}
