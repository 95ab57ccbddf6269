package fsm

import (
	"cmp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
)

// This file decides how runs get the Directories of their Terminal. See ui/docs/dev/inputs.md.

// Scan is what the submitting machine has read of a batch's directories, for the other machines.
type Scan struct {
	// Inputs has a tree for each directory, or none before the first scan.
	Inputs []Input `json:"inputs,omitempty"`
	// Wanted is set while another machine waits for a scan.
	Wanted bool `json:"wanted,omitempty"`
	// Seen is the log index at which the last scan began, and Changed the last one at which a run
	// changed a directory.
	Seen    uint64 `json:"seen,omitempty"`
	Changed uint64 `json:"changed,omitempty"`
	// Problem says why the last scan has failed, and At when.
	Problem message.Message `json:"problem,omitzero"`
	At      time.Time       `json:"at,omitzero"`
}

// Copies are the trees that an experiment gets instead of its directories.
type Copies struct {
	Inputs []Input `json:"inputs"`
	// Read is set once an attempt has started with them. All later ones then get the same.
	Read bool `json:"read,omitempty"`
}

// IsCopy reports whether an input stands for a Directory.
func (in Input) IsCopy() bool { return in.Kind == TreeDataset && in.Dataset.Name == "" }

// IsDirectory reports whether a tree was read from a Directory. Its lineage is then that path.
func (i *TreeInfo) IsDirectory() bool { return i.Kind == TreeDataset && validTreePath(i.Lineage) }

// Directories returns the unregistered data of a spec.
func (s *Spec) Directories() []Directory {
	if s.Terminal == nil {
		return nil
	}
	return s.Terminal.Directories
}

// OwnData returns the data directories of which a spec's runs may have their own.
func (s *Spec) OwnData() []OwnData {
	if s.Terminal == nil {
		return nil
	}
	return s.Terminal.Own
}

// Overlaps reports whether a path is in or above one of the directories, and not in a dataset there.
func (t *Terminal) Overlaps(name string) bool {
	return t != nil && slices.ContainsFunc(t.Directories, func(d Directory) bool {
		rest, isInside := subpath.Rel(name, d.Path)
		return (isInside && !slices.Contains(d.Except, rest)) || subpath.Within(d.Path, name)
	})
}

// shares reports whether runs from other may write into the data of t.
func (t *Terminal) shares(other *Terminal) bool {
	if t == nil || other == nil || t.Node != other.Node {
		return false
	}
	uses := func(dir string) bool {
		return t.Overlaps(dir) || slices.ContainsFunc(t.Own, func(o OwnData) bool { return o.Path == dir })
	}
	return slices.ContainsFunc(other.Directories, func(d Directory) bool { return uses(d.Path) }) ||
		slices.ContainsFunc(other.Own, func(o OwnData) bool { return uses(o.Path) })
}

// Parents returns the runs that a spec waits for directly.
func (s *Spec) Parents() []uint64 { return slices.Concat(s.After, s.AfterAny, s.AfterFailure) }

// Predecessors returns the runs that a spec waits for, directly or not, in the order of their IDs.
func (v View) Predecessors(s *Spec) (found []*Experiment) {
	seen := map[uint64]bool{}
	visited := map[uint64]bool{} // batches
	for pending := []*Spec{s}; len(pending) > 0; pending = pending[1:] {
		pending[0].parents(func(id uint64, _ func(Status) bool) {
			e := v.Experiment(id)
			if e == nil || seen[id] {
				return
			}
			seen[id] = true
			found = append(found, e)
			if !visited[e.Batch] {
				visited[e.Batch] = true
				pending = append(pending, v.Spec(e))
			}
		})
	}
	slices.SortFunc(found, func(a, b *Experiment) int { return cmp.Compare(a.ID, b.ID) })
	return found
}

// Unreturned returns the predecessors of a spec whose writes its directories lack.
func (v View) Unreturned(s *Spec) []*Experiment {
	return slices.DeleteFunc(v.Predecessors(s), func(e *Experiment) bool {
		return !e.lacksPutBack() || !s.Terminal.shares(v.Spec(e).Terminal)
	})
}

func (e *Experiment) lacksPutBack() bool {
	return e.PutBack != nil && !e.PutBack.Reason.IsZero() && e.HasFiles()
}

// InPlaceOn returns the machine on which a run uses its directories themselves, or "" if it needs
// copies everywhere.
func (v View) InPlaceOn(s *Spec) string {
	if a := v.Attempt(s.Continues); a != nil && v.Experiment(a.Experiment).lacksPutBack() {
		return "" // the checkpoint to continue from may be among those files
	}
	if s.Terminal.Borrowed || s.Device.Nodes > 1 || slices.ContainsFunc(s.Inputs, Input.IsCopy) || len(v.Unreturned(s)) > 0 {
		return ""
	}
	return s.Terminal.Node
}

// Uncopied returns those of a scan's inputs that a spec has no copy of, and whether it needs any. A run
// that has started keeps its Copies, but a ReportUnlisted may have added directories since.
func (s *Spec) Uncopied(scanned []Input) (inputs []Input, needsScan bool) {
	isCopied := func(dir string) bool {
		return slices.ContainsFunc(s.Inputs, func(in Input) bool { return in.IsCopy() && in.Path == dir })
	}
	inputs = slices.DeleteFunc(slices.Clone(scanned), func(in Input) bool { return isCopied(in.Path) })
	return inputs, slices.ContainsFunc(s.Directories(), func(d Directory) bool { return !isCopied(d.Path) })
}

// WithScan returns the inputs of an experiment's spec, and those that it would get as Copies.
func (v View) WithScan(e *Experiment, s *Spec) []Input {
	if len(s.Directories()) == 0 || v.Batch(e.Batch) == nil { // a preview has none
		return s.Inputs
	}
	added, _ := s.Uncopied(v.Batch(e.Batch).Scan.Inputs)
	return slices.Concat(s.Inputs, added)
}

// assignCopies completes an experiment's Copies from the last scan, unless it uses its directories in
// place on a machine. It returns the reason if there is no scan yet.
func (t *tx) assignCopies(e *Experiment, node string) message.Message {
	s := t.view().Spec(e)
	switch added, needsScan := s.Uncopied(t.view().Batch(e.Batch).Scan.Inputs); {
	case !needsScan || t.view().InPlaceOn(s) == node:
	case len(added) == 0:
		return message.New("terminal.scanning", "node", t.nameOf(s.Terminal.Node))
	default:
		had := *cmp.Or(e.Copies, &Copies{})
		isReplaced := func(old Input) bool {
			return slices.ContainsFunc(added, func(in Input) bool { return subpath.Within(old.Path, in.Path) })
		}
		e.Copies = &Copies{Inputs: append(slices.DeleteFunc(slices.Clone(had.Inputs), isReplaced), added...), Read: had.Read}
	}
	return message.Message{}
}

// renewData lets a retry read the current data, unless a machine has what the run began with.
func (t *tx) renewData(e *Experiment) {
	isLost := func(in Input) bool { return !t.view().Unavailable(in).IsZero() }
	if e.Copies != nil && slices.ContainsFunc(e.Copies.Inputs, isLost) {
		e.Copies = nil
	}
	if e.Copies == nil {
		t.noteChanged(t.view().Spec(e).Terminal)
	}
}

// noteChanged makes the scans of a terminal's directories out of date.
func (t *tx) noteChanged(changed *Terminal) {
	if changed == nil || len(changed.Directories)+len(changed.Own) == 0 {
		return
	}
	for _, old := range slices.Collect(t.view().BatchesWithInputs()) {
		if old.Scan.Changed != t.index && changed.shares(old.Spec.Terminal) {
			b := *old
			b.Scan.Changed = t.index
			t.put(&b)
		}
	}
}

// noteWrittenInPlace calls noteChanged if an attempt has written into its directories. One that is
// still running may not have finished that.
func (t *tx) noteWrittenInPlace(e *Experiment, a *Attempt) {
	terminal := t.view().Spec(e).Terminal
	isInside := func(l Left) bool { return slices.ContainsFunc(slices.Concat(l.Paths, l.Guessed), terminal.Overlaps) }
	if e.Copies == nil && !a.Open() && slices.ContainsFunc(a.Left, isInside) {
		t.noteChanged(terminal)
	}
}

// WantScan asks the submitting machine to read the directories of a batch.
type WantScan struct {
	Batch uint64 `json:"batch"`
}

// Kind implements Command.
func (*WantScan) Kind() string { return "want-scan" }

func (c *WantScan) apply(t *tx) Result {
	old := t.batches.get(c.Batch)
	if old == nil || len(old.Spec.Directories()) == 0 {
		return refuse(NotFound, message.New("state.experiment_not_found", "experiment", c.Batch))
	}
	b := *old
	b.Scan.Wanted = true
	t.put(&b)
	return ok()
}

// How long the copies of a directory are kept for the next submission: those of its latest content,
// and those of an earlier one, with which a new copy shares its unchanged files.
const (
	latestCached  = 14 * 24 * time.Hour
	earlierCached = 24 * time.Hour
)

// ReportScan answers a WantScan.
type ReportScan struct {
	Batch uint64 `json:"batch"`
	// Seen is the log index of the state when the scan began.
	Seen uint64 `json:"seen"`
	// Trees has a tree for each directory, unless there is a Problem.
	Trees   []TreeInfo      `json:"trees,omitempty"`
	Problem message.Message `json:"problem,omitzero"`
}

// Kind implements Command.
func (*ReportScan) Kind() string { return "report-scan" }

func (c *ReportScan) apply(t *tx) Result {
	old := t.batches.get(c.Batch)
	isOf := func(info TreeInfo, d Directory) bool { return info.Lineage == d.Path }
	if old == nil || !old.Scan.Wanted || (c.Problem.IsZero() && !slices.EqualFunc(c.Trees, old.Spec.Directories(), isOf)) {
		return refuse(Conflict, message.New("state.tree_invalid"))
	}
	b := *old
	b.Scan = Scan{Seen: c.Seen, Changed: old.Scan.Changed, Problem: t.stored(c.Problem), At: t.now}
	var scanned []*Tree
	for i, info := range c.Trees {
		tree, refusal := t.register(info, b.Spec.Terminal.Node, info.Path)
		if tree == nil {
			return refusal
		}
		scanned = append(scanned, tree)
		b.Scan.Inputs = append(b.Scan.Inputs, b.Spec.Directories()[i].input(tree.ID))
	}
	for _, tree := range scanned {
		for _, other := range slices.Collect(t.view().Trees()) {
			if other.Owner == tree.Owner && other.Lineage == tree.Lineage && other.CachedUntil.After(t.now.Add(earlierCached)) {
				other = t.tree(other.ID)
				other.CachedUntil = t.now.Add(earlierCached)
				t.put(other)
			}
		}
		tree.CachedUntil = t.now.Add(latestCached)
		t.put(tree)
	}
	t.put(&b)
	return ok()
}
