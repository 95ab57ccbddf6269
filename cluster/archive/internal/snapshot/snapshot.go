// Package snapshot defines the one description of a run's files that is stored, sent and restored.
// It accesses neither disk nor network.
package snapshot

import (
	"cmp"
	"io/fs"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Snapshot lists the files of one attempt at one moment. It is never modified once it is shared.
// Only the Dropped flags of its entries differ between machines: they mark the content that a
// machine does not keep in its store.
type Snapshot struct {
	Run runs.Ref `json:"run"`
	// Rev orders the snapshots of a run.
	Rev int64 `json:"rev"`

	// Ended, Published and At determine the Label. Published is the number of a checkpoint, and At
	// is when the directory was quiet.
	Ended     bool      `json:"ended"`
	Published uint64    `json:"published,omitempty"`
	At        time.Time `json:"at,omitzero"`

	Entries []store.Entry `json:"-"` // sorted by path
	Shape   Shape         `json:"shape,omitzero"`
	// Deleted lists the inputs that the job has deleted. Unchanged inputs have no entries.
	Deleted []string `json:"deleted,omitempty"`
	// Streams lists the files that the job was seen to append to or keep open.
	Streams []string `json:"streams,omitempty"`
	// Omitted explains what has no entry. Skipped lists some files and directories that should
	// have one, but cannot be read or exceed the limit.
	Omitted []string `json:"omitted,omitempty"`
	Skipped []string `json:"skipped,omitempty"`

	// The run's machine sets Verdict if an attempt can start from the final directory, and
	// otherwise Evidence, with the files that were open or truncated in Damaged.
	Verdict  *Verdict      `json:"verdict,omitempty"`
	Evidence runs.Evidence `json:"evidence,omitzero"`
	Damaged  []string      `json:"damaged,omitempty"`

	// HandedOn lists the sorted files of a paused attempt that Successor has inherited and
	// continued from. Their content is retained only while a later snapshot has it.
	HandedOn  []string `json:"handed_on,omitempty"`
	Successor runs.Ref `json:"successor,omitzero"`
}

// Shape is what a run directory contains besides files.
type Shape struct {
	Links map[string]string  `json:"links,omitempty"` // targets as the job wrote them
	Dirs  map[string]DirInfo `json:"dirs,omitempty"`
	// Environments has the directories of the Python environments whose files were left out. The
	// value is true if the rest of the directory must not be restored either.
	Environments map[string]bool `json:"environments,omitempty"`
	// Layers describes the layers over the job's datasets. runs.LayersFile takes precedence.
	Layers runs.Layers `json:"layers,omitempty"`
}

// Equal reports whether two shapes are the same, whatever the times of their directories.
func (s Shape) Equal(other Shape) bool {
	sameDirs := maps.EqualFunc(s.Dirs, other.Dirs, func(a, b DirInfo) bool { return a.Mode == b.Mode })
	return sameDirs && maps.Equal(s.Links, other.Links) && maps.EqualFunc(s.Layers, other.Layers, runs.Layer.Equal)
}

// DirInfo describes a directory.
type DirInfo struct {
	Mode     fs.FileMode `json:"mode"`
	Modified int64       `json:"modified"` // in nanoseconds
}

// Label says on which occasion a snapshot was taken.
type Label string

// The labels of snapshots.
const (
	Quiet     Label = "quiet"     // the running job was between two saves
	Published Label = "published" // the job has declared a checkpoint complete
	Final     Label = "final"     // the job has ended
	Loose     Label = "loose"     // no single moment: stored by releases that copied files one by one
)

// Prefixes of the paths that are not in the run directory.
const (
	// KeptPrefix starts the names under which published files keep their content.
	KeptPrefix = runs.Records + "/kept-"
	// PreviousPrefix starts the names of older versions of files.
	PreviousPrefix = runs.Records + "/previous/"
)

// ID identifies a snapshot in the cluster.
type ID struct {
	Run   runs.Ref `json:"run"`
	Label Label    `json:"label"`
	Rev   int64    `json:"rev"`
}

// ID returns the identity of the snapshot.
func (s *Snapshot) ID() ID { return ID{s.Run, s.Label(), s.Rev} }

// Label returns the label of the snapshot.
func (s *Snapshot) Label() Label {
	switch {
	case s.Published > 0:
		return Published
	case s.Ended:
		return Final
	case !s.At.IsZero():
		return Quiet
	}
	return Loose
}

// Checked reports whether the run's machine took this snapshot of the final directory and examined
// it. Other final snapshots were stored by earlier releases, or list what had arrived when a
// machine died.
func (s *Snapshot) Checked() bool { return s.Ended && (s.Verdict != nil || s.Evidence.Cause != "") }

// Adopted reports whether another machine has made this final snapshot of what had arrived there.
func (s *Snapshot) Adopted() bool { return s.Ended && !s.At.IsZero() }

// Compare orders the snapshots of a run, the most authoritative last.
func Compare(a, b *Snapshot) int {
	return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.Rev, b.Rev))
}

func (s *Snapshot) rank() int {
	switch {
	case s.Checked():
		return 2
	case s.Ended:
		return 1
	}
	return 0
}

// Select returns the snapshots of a run that have one of the labels, the most authoritative first.
func Select(all []*Snapshot, run runs.Ref, labels ...Label) (found []*Snapshot) {
	for _, s := range all {
		if s.Run == run && slices.Contains(labels, s.Label()) {
			found = append(found, s)
		}
	}
	slices.SortStableFunc(found, func(a, b *Snapshot) int { return Compare(b, a) })
	return found
}

// Best returns the first result of Select, or an empty snapshot with Rev 0.
func Best(all []*Snapshot, run runs.Ref, labels ...Label) *Snapshot {
	return append(Select(all, run, labels...), &Snapshot{Run: run})[0]
}

// Find returns the snapshot with an ID, or nil.
func Find(all []*Snapshot, id ID) *Snapshot {
	if i := slices.IndexFunc(all, func(s *Snapshot) bool { return s.ID() == id }); i >= 0 {
		return all[i]
	}
	return nil
}

// Entry looks up a file by path.
func (s *Snapshot) Entry(name string) (store.Entry, bool) {
	i, ok := slices.BinarySearchFunc(s.Entries, name, func(e store.Entry, name string) int { return strings.Compare(e.Path, name) })
	if !ok {
		return store.Entry{}, false
	}
	return s.Entries[i], true
}

// IsHandedOn reports whether HandedOn has a file.
func (s *Snapshot) IsHandedOn(name string) bool {
	_, found := slices.BinarySearch(s.HandedOn, name)
	return found
}

// Replaced reports whether the job itself has replaced or deleted a file that was handed on,
// judging by all snapshots of the experiment. If its content is gone, that is no loss.
func (s *Snapshot) Replaced(e store.Entry, all []*Snapshot) bool {
	return s.IsHandedOn(e.Path) && Best(all, s.Successor, Final).Checked() && !slices.ContainsFunc(all, func(other *Snapshot) bool {
		there, _ := other.Entry(e.Path)
		return other.Ended && other.Run.Attempt > s.Run.Attempt && there.Content == e.Content && !other.IsHandedOn(e.Path)
	})
}

// With returns a copy in which entries are added or replaced. The caller may modify its entries.
func (s *Snapshot) With(entries ...store.Entry) *Snapshot {
	next := *s
	next.Entries = slices.Concat(entries, s.Entries)
	if len(entries) > 0 {
		slices.SortStableFunc(next.Entries, func(a, b store.Entry) int { return strings.Compare(a.Path, b.Path) })
		next.Entries = slices.CompactFunc(next.Entries, func(a, b store.Entry) bool { return a.Path == b.Path })
	}
	return &next
}

// Merge combines two final snapshots of a run. The newer one may come from a directory that has
// lost files or their ends, so it replaces only the files that were written later. Merge returns
// newer itself if the older one adds nothing.
func Merge(older, newer *Snapshot) *Snapshot {
	var retained []store.Entry
	for _, was := range older.Entries {
		now, listed := newer.Entry(was.Path)
		isDamaged := listed && now.Content != was.Content && !now.Modified.After(was.Modified)
		if (!listed && !newer.obstructs(was.Path)) || isDamaged {
			retained = append(retained, was)
		}
	}
	judged := older.Checked() && (older.Evidence != newer.Evidence || !reflect.DeepEqual(older.Verdict, newer.Verdict))
	if len(retained) == 0 && !judged && len(older.HandedOn) <= len(newer.HandedOn) {
		return newer
	}
	merged := newer.With(retained...)
	merged.Rev += int64(1 + len(retained))
	if older.Checked() {
		merged.Verdict = older.Verdict
		merged.Evidence = older.Evidence
		merged.Damaged = older.Damaged
		merged.Shape = older.Shape
		merged.Deleted = older.Deleted
	}
	if len(older.HandedOn) > len(newer.HandedOn) {
		merged.HandedOn = older.HandedOn
		merged.Successor = older.Successor
	}
	return merged
}

// obstructs reports whether name is a directory, or below a file.
func (s *Snapshot) obstructs(name string) bool {
	_, found := s.Shape.Dirs[name]
	for dir := path.Dir(name); dir != "." && !found; dir = path.Dir(dir) {
		_, found = s.Entry(dir)
	}
	return found
}
