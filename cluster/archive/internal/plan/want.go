// Package plan decides which content a machine copies and which it drops. Its functions are pure.
package plan

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Tier orders content by how long it keeps its redundancy when space is short.
type Tier int

// The tiers, from the first to lose redundancy to the last.
const (
	Extra     Tier = iota // copies of large files beyond the second
	Bulk                  // large files
	Resumable             // those of an attempt from which another may start
	Important             // the last save of such an attempt, and those of important experiments
	Essential             // logs, metrics and small files
	Tiers                 // the number of tiers
)

const (
	// LargeFile is the size in bytes from which a file is not Essential, unless it is a log.
	LargeFile = 64 << 10
	// BurstGap is the longest pause between two files of one save, besides the time to write them.
	BurstGap = 2 * time.Second
)

// WritingTime returns how long a slow disk takes to write a file.
func WritingTime(size int64) time.Duration { return time.Duration(size/(50<<20)) * time.Second }

// Status is what the replicated state says about a run.
type Status struct {
	Needed    bool // an unfinished experiment may resume from it
	Retired   bool // a later attempt has started, and none will resume from this one
	Important bool
}

// Tier adjusts a result of Grade, which assumes that the run is needed.
func (s Status) Tier(grade Tier) Tier {
	switch {
	case s.Important:
		return max(grade, Important)
	case s.Needed || grade == Essential:
		return grade
	}
	return Bulk
}

// Grade returns the tier that each entry of a snapshot has while its run is needed.
func Grade(s *snapshot.Snapshot, classifier runs.Classifier) []Tier {
	grades := slices.Repeat([]Tier{Essential}, len(s.Entries))
	var large []int
	for i, e := range s.Entries {
		kept := strings.HasPrefix(e.Path, snapshot.KeptPrefix)
		if e.Content.Size < LargeFile || (runs.Bookkeeping(e.Path) && !kept) {
			continue
		}
		switch t := classifier.Traits(e.Path); {
		case kept:
			grades[i] = Important
		case t.Media:
			grades[i] = Resumable
		case !t.Text && !t.Stream:
			grades[i] = Resumable
			large = append(large, i)
		}
	}
	slices.SortFunc(large, func(a, b int) int { return s.Entries[b].Modified.Compare(s.Entries[a].Modified) })
	var next store.Entry
	for _, i := range large {
		if next.Modified.Sub(s.Entries[i].Modified) > BurstGap+WritingTime(next.Content.Size) {
			break
		}
		grades[i] = Important
		next = s.Entries[i]
	}
	return grades
}

// Usable reports whether has covers the small files, the logs and the last save of a snapshot.
func Usable(s *snapshot.Snapshot, classifier runs.Classifier, has func(store.Entry) bool) bool {
	for i, grade := range Grade(s, classifier) {
		if e := s.Entries[i]; grade >= Important && e.Content.Size > 0 && !has(e) {
			return false
		}
	}
	return true
}

// item is one content that must be retained.
type item struct {
	store.Content
	tier     Tier
	modified time.Time
	of       *snapshot.Snapshot // the newest snapshot that lists it
	left     *snapshot.Snapshot // the newest final one that does, or nil
	live     bool               // a run without a final snapshot has it
	needed   bool               // a needed run has it
}

// current returns the snapshots of a run that must be retained.
func (in Input) current(run runs.Ref) (list []*snapshot.Snapshot) {
	final := snapshot.Best(in.Snapshots, run, snapshot.Final)
	if final.Rev > 0 {
		list = append(list, final)
		if in.available(final) && (final.Verdict != nil || in.Runs[run].Retired) {
			return list
		}
	} else if best := snapshot.Best(in.Snapshots, run, snapshot.Loose, snapshot.Quiet); best.Rev > 0 && best.Label() == snapshot.Loose {
		list = append(list, best)
	}
	for _, label := range []snapshot.Label{snapshot.Published, snapshot.Quiet} {
		for _, s := range snapshot.Select(in.Snapshots, run, label) {
			list = append(list, s)
			if in.available(s) {
				break
			}
		}
	}
	return list
}

// available reports whether all that must be retained of a snapshot is on some machine.
func (in Input) available(s *snapshot.Snapshot) bool {
	return !slices.ContainsFunc(s.Entries, func(e store.Entry) bool {
		return e.Content.Size > 0 && len(in.Holders(e.Content)) == 0 && !in.dispensable(s, e)
	})
}

// dispensable reports whether an entry's content may go unless another entry has it. That applies
// to a file that a paused attempt has handed on, once the successor's final snapshot shows what
// became of it, and to cvlab's own links to the published checkpoints of a retired attempt.
func (in Input) dispensable(s *snapshot.Snapshot, e store.Entry) bool {
	if s.IsHandedOn(e.Path) {
		next := snapshot.Best(in.Snapshots, s.Successor, snapshot.Final)
		return next.Checked() && len(next.Skipped) == 0
	}
	return strings.HasPrefix(e.Path, snapshot.KeptPrefix) && in.Runs[s.Run].Retired
}

// wanted returns the current snapshots of all runs, and their content with the most valuable first.
func (in Input) wanted() (current []*snapshot.Snapshot, items []*item) {
	byContent := map[store.Content]*item{}
	for _, run := range slices.SortedFunc(maps.Keys(in.Runs), newestFirst) {
		status := in.Runs[run]
		list := in.current(run)
		current = append(current, list...)
		for _, s := range list {
			for i, grade := range Grade(s, in.Classifier) {
				e := s.Entries[i]
				if e.Content.Size == 0 || in.dispensable(s, e) {
					continue
				}
				it := byContent[e.Content]
				if it == nil {
					it = &item{Content: e.Content, modified: e.Modified, of: s}
					byContent[e.Content] = it
					items = append(items, it)
				}
				if s.Ended {
					it.left = cmp.Or(it.left, s)
				}
				it.tier = max(it.tier, status.Tier(grade))
				it.live = it.live || !list[0].Ended
				it.needed = it.needed || status.Needed
			}
		}
	}
	slices.SortStableFunc(items, func(a, b *item) int { return cmp.Or(cmp.Compare(b.tier, a.tier), b.modified.Compare(a.modified)) })
	return current, items
}

func newestFirst(a, b runs.Ref) int {
	return cmp.Or(cmp.Compare(b.Attempt, a.Attempt), strings.Compare(snapshot.Key(a), snapshot.Key(b)))
}
