package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// Written describes what an attempt has changed in a dataset, in the copy of a directory, in its
// OwnData, or in a directory that cannot follow it.
type Written struct {
	// Tree is empty for the last two.
	Tree string `json:"tree"`
	// Kept is the directory of the run that has the files, and Files their number.
	Kept  string `json:"kept"`
	Files int    `json:"files,omitempty"`
	// To is the submitter's path of a directory that cannot follow. Only the files in its
	// subdirectory Below count, or else those directly in it.
	To    string `json:"to,omitempty"`
	Below string `json:"below,omitempty"`
	// Removed is set if the attempt has deleted or renamed something.
	Removed bool `json:"removed,omitempty"`
}

// PutBack is the state of the files that an ended experiment has written into its Copies or OwnData.
type PutBack struct {
	// Pending is set until the submitting machine has dealt with them, and Delayed once it has
	// failed to read them.
	Pending bool `json:"pending,omitempty"`
	Delayed bool `json:"delayed,omitempty"`
	// Reason says why the directories lack some of them. It may name private files.
	Reason message.Message `json:"reason,omitzero"`
}

// Destination returns the submitter's directory in which written files belong, or "" if they are a
// dataset's. s is the spec of their experiment.
func (w Written) Destination(s *Spec) string {
	if s.Terminal != nil && validTreePath(w.To) {
		return w.To
	}
	for _, own := range s.OwnData() {
		if w.Tree == "" && w.Kept == own.At {
			return own.Path
		}
	}
	for _, in := range s.Inputs {
		if in.Tree == w.Tree && in.IsCopy() {
			return strings.TrimSuffix(in.Path, "/"+in.Sub)
		}
	}
	return ""
}

// ToPutBack returns what an experiment's last attempt has written that has a Destination.
func (v View) ToPutBack(e *Experiment) []Written {
	a := v.Attempt(e.Token)
	if a == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(a.Written), func(w Written) bool { return w.Destination(v.Spec(e)) == "" })
}

// noteWritten merges the report of one of an attempt's machines.
func (a *Attempt) noteWritten(report []Written) {
	a.Written = slices.Clone(a.Written)
	for _, w := range report[:min(len(report), MaxInputs)] {
		isSame := func(o Written) bool {
			isSamePlace := o.Kept == w.Kept && o.Below == w.Below
			return o.Tree == w.Tree && (w.Tree != "" || isSamePlace)
		}
		if i := slices.IndexFunc(a.Written, isSame); i >= 0 {
			a.Written[i].Files = max(a.Written[i].Files, w.Files)
			a.Written[i].Removed = a.Written[i].Removed || w.Removed
		} else {
			a.Written = append(a.Written, w)
		}
	}
}

// afterData decides what follows for the directories of an experiment whose attempt has ended.
func (t *tx) afterData(e *Experiment, a *Attempt) {
	terminal := t.view().Spec(e).Terminal
	t.noteWrittenInPlace(e, a)
	if e.Copies == nil && e.Status != Completed && !a.StartedAt.IsZero() {
		t.noteChanged(terminal) // the next attempt needs what this one wrote in place
	}
	switch {
	case !e.Status.Ended() || len(t.view().ToPutBack(e)) == 0:
	case terminal.Borrowed:
		e.PutBack = &PutBack{Reason: message.New("terminal.borrowed")}
	case e.Status != Completed:
		e.PutBack = &PutBack{Reason: message.New("terminal.not_completed")}
	default:
		e.PutBack = &PutBack{Pending: true}
		t.meta.PutBacks = append(slices.Clip(t.meta.PutBacks), e.ID)
		for _, in := range cmp.Or(e.Copies, &Copies{}).Inputs { // their manifests tell what has changed since
			if tree := t.tree(in.Tree); tree != nil && tree.CachedUntil.Before(t.now.Add(earlierCached)) {
				tree.CachedUntil = t.now.Add(earlierCached)
				t.put(tree)
			}
		}
	}
}

// PutBacks returns the experiments whose PutBack is pending, in the order of their completion.
func (v View) PutBacks() []uint64 { return v.meta.PutBacks }

// AwaitedPutBack returns a run whose files a batch must find in its directories before it starts, or
// 0. That is a predecessor, or a run that had completed at its submission.
func (v View) AwaitedPutBack(b *Batch) uint64 {
	if len(b.Spec.Directories()) == 0 || len(v.PutBacks()) == 0 {
		return 0
	}
	first := v.Experiment(b.ID) // a preview has none
	predecessors := v.Predecessors(&b.Spec)
	for _, id := range v.PutBacks() {
		e := v.Experiment(id)
		isEarlier := (first == nil || e.EndedAt.Before(first.CreatedAt)) && e.PutBack != nil && !e.PutBack.Delayed
		if (isEarlier || slices.Contains(predecessors, e)) && b.Spec.Terminal.shares(v.Spec(e).Terminal) {
			return id
		}
	}
	return 0
}

// ReportPutBack is the submitting machine's report on the files of a completed experiment.
type ReportPutBack struct {
	Experiment uint64 `json:"experiment"`
	// Changed is set if it has written into a directory.
	Changed bool `json:"changed,omitempty"`
	// Delayed is set if it will try again. Otherwise Reason is as in PutBack.
	Delayed bool            `json:"delayed,omitempty"`
	Reason  message.Message `json:"reason,omitzero"`
}

// Kind implements Command.
func (*ReportPutBack) Kind() string { return "report-put-back" }

func (c *ReportPutBack) apply(t *tx) Result {
	i := slices.Index(t.meta.PutBacks, c.Experiment)
	if i < 0 {
		return ok() // repeated
	}
	e := t.experiment(c.Experiment)
	e.PutBack = &PutBack{Pending: c.Delayed, Delayed: c.Delayed, Reason: t.stored(c.Reason)}
	if !c.Delayed {
		t.meta.PutBacks = slices.Concat(t.meta.PutBacks[:i], t.meta.PutBacks[i+1:])
	}
	if c.Changed {
		t.noteChanged(t.view().Spec(e).Terminal)
	}
	t.storeExperiment(e)
	return ok()
}
