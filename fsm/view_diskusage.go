package fsm

import (
	"cmp"
	"iter"
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// Occupancy adds up the disk space of files.
type Occupancy struct{ size, blocks uint64 }

// Add counts a file of the given size.
func (o *Occupancy) Add(size uint64) {
	o.size += size
	o.blocks += max(1, (size+DiskBlock-1)/DiskBlock)
}

// Bytes returns the space in whole blocks. If the difference is negligible, it returns the sum of
// the sizes instead, which matches the file list that users see.
func (o Occupancy) Bytes() uint64 {
	const negligible = 64 * DiskBlock
	if whole := o.blocks * DiskBlock; whole-o.size > negligible {
		return whole
	}
	return o.size
}

// Disk is disk usage in bytes. Everything counts once, however many runs share it and however many
// machines have a copy.
type Disk struct {
	Runs, Code uint64
	// Environments and Datasets are cvlab's copies, not the originals. They belong to no project.
	Environments, Datasets uint64
}

// Total returns the sum of all parts.
func (d Disk) Total() uint64 { return d.Runs + d.Code + d.Environments + d.Datasets }

// Disks returns the disk usage of each user and each project, and the total under the zero Subject.
// It scans all experiments, so callers that need several subjects should call it once.
func (v View) Disks() map[Subject]Disk {
	used := map[Subject]Disk{}
	add := func(user, project string, d Disk) {
		subjects := [...]Subject{{}, {User: user}, {Project: project}}
		for i, s := range subjects {
			if i == 0 || s != (Subject{}) {
				sum := used[s]
				used[s] = Disk{sum.Runs + d.Runs, sum.Code + d.Code, sum.Environments + d.Environments, sum.Datasets + d.Datasets}
			}
		}
	}
	for _, e := range v.experiments.all() {
		if e.DiskBytes > 0 {
			add(e.User, e.Project, Disk{Runs: e.DiskBytes})
		}
	}
	v.codeDisk(nil, func(b *Batch, bytes uint64) { add(b.User, b.Spec.ProjectName(), Disk{Code: bytes}) })
	v.treeDisk(nil, func(t *Tree, bytes uint64) {
		if t.Kind == TreeDataset {
			add(t.User(), "", Disk{Datasets: bytes})
		} else {
			add(t.User(), "", Disk{Environments: bytes})
		}
	})
	return used
}

// DiskUsage calls add with the current disk usage, keyed by the day on which the attempt started,
// the code was submitted or the tree was registered. The sum over all days equals Disks.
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
	v.codeDisk(nil, func(b *Batch, bytes uint64) {
		e := v.experiments.get(b.ID)
		add(v.redactUsage(UsageKey{Day: DayOf(e.CreatedAt), User: e.User, Project: e.Project}), bytes)
	})
	v.treeDisk(nil, func(t *Tree, bytes uint64) { add(UsageKey{Day: DayOf(t.CreatedAt), User: t.User()}, bytes) })
}

// PartsWithFiles iterates over the attempts whose files were not deleted, once for each of their
// machines. Attempts are not redacted.
func (v View) PartsWithFiles() iter.Seq2[*Attempt, Part] {
	return func(yield func(*Attempt, Part) bool) {
		for _, a := range v.attempts.all() {
			for _, p := range a.Parts() {
				if !a.FilesDeleted && !yield(a, p) {
					return
				}
			}
		}
	}
}

// Freed returns how much disk usage would fall if the files of some experiments were deleted.
func (v View) Freed(ids []uint64) Disk {
	var freed Disk
	batches := map[uint64]int{}
	trees := map[string]int{}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		if e := v.experiments.get(id); e != nil && e.HasFiles() {
			freed.Runs += e.DiskBytes
			batches[e.Batch]++
			for _, in := range v.whole().Spec(e).Inputs {
				trees[in.Tree]++
			}
		}
	}
	var before, after uint64
	v.codeDisk(nil, func(_ *Batch, bytes uint64) { before += bytes })
	v.codeDisk(batches, func(_ *Batch, bytes uint64) { after += bytes })
	freed.Code = before - min(before, after)
	before = 0
	after = 0
	v.treeDisk(nil, func(_ *Tree, bytes uint64) { before += bytes })
	v.treeDisk(trees, func(_ *Tree, bytes uint64) { after += bytes })
	freed.Environments = before - min(before, after)
	return freed
}

// versionsDisk is the space of successive versions that share unchanged files.
type versionsDisk uint64

// add counts the next version, and returns the space that it adds. What it shared with its
// predecessor is charged to it once the earlier versions are gone.
func (d *versionsDisk) add(bytes, shared uint64) uint64 {
	added := bytes - min(shared, bytes, uint64(*d))
	*d += versionsDisk(added)
	return added
}

// codeDisk calls add with the oldest batch of each code snapshot that a user's runs keep. without
// gives the number of experiments of a batch to treat as deleted.
func (v View) codeDisk(without map[uint64]int, add func(b *Batch, bytes uint64)) {
	type snapshot struct{ user, digest string }
	seen := map[snapshot]bool{}
	disks := map[string]versionsDisk{}
	for id, use := range v.codeBatches.all() {
		b := v.batches.get(id)
		if s := (snapshot{b.User, b.Spec.Code}); use.kept > without[id] && !seen[s] {
			seen[s] = true
			disk := disks[b.User]
			if added := disk.add(b.Spec.CodeBytes, b.Spec.CodeShared); added > 0 {
				add(b, added)
			}
			disks[b.User] = disk
		}
	}
}

// treeDisk calls add with each tree that has a copy. without gives the number of a tree's
// experiments to treat as deleted.
func (v View) treeDisk(without map[string]int, add func(t *Tree, bytes uint64)) {
	var copied []*Tree
	for _, t := range v.trees.all() {
		if n := without[t.ID]; n > 0 && n == v.treeUses.get(t.ID).kept && t.Kind == TreeEnvironment && !t.KeepUntil.After(v.Time()) {
			continue
		}
		// Nobody has asked for the copies of a directory, or can delete them.
		if !t.IsDirectory() && slices.ContainsFunc(t.Holders, func(h Holder) bool { return h.State == HolderComplete && !h.Original }) {
			copied = append(copied, t)
		}
	}
	slices.SortStableFunc(copied, func(a, b *Tree) int { return a.CreatedAt.Compare(b.CreatedAt) })
	type lineage struct{ owner, name string }
	disks := map[lineage]versionsDisk{}
	for _, t := range copied {
		l := lineage{t.Owner, cmp.Or(t.Lineage, t.ID)}
		disk := disks[l]
		if added := disk.add(t.Occupied(), t.SharedBytes); added > 0 {
			add(t, added)
		}
		disks[l] = disk
	}
}

// SnapshotRefusal returns the reason why a user gets no new environment snapshot, or the zero
// message. The submission then goes ahead without one.
func (v View) SnapshotRefusal(user string) message.Message {
	s := Subject{User: user}
	if limit := v.LimitsOf(s).Disk; limit.Most != Unlimited && v.Disks()[s].Total() > uint64(limit.Most) {
		return message.New("state.snapshot_over_limit", "limit", limit.Of.Whose())
	}
	return message.Message{}
}
