package fsm

import (
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// DefersFiles reports whether some files of earlier runs have yet to be chosen. The spec's
// experiments cannot start until then.
func (s *Spec) DefersFiles() bool {
	return slices.ContainsFunc(s.Files, func(f EarlierFile) bool { return f.Deferred })
}

// IsExact reports whether a source names its run and a path without wildcards.
func (f EarlierFile) IsExact() bool {
	return !f.BestRun && f.Path != "" && !strings.Contains(f.Path, "*")
}

// Candidates returns the runs from which a file may come: all runs of a sweep, or a single one.
func (v View) Candidates(f EarlierFile) []uint64 {
	if e := v.Experiment(f.Experiment); e != nil && f.BestRun {
		return slices.Collect(v.Batch(e.Batch).Members())
	}
	return []uint64{f.Experiment}
}

// DeferredSources returns the Candidates of all deferred files of a spec.
func (v View) DeferredSources(s *Spec) (ids []uint64) {
	for _, f := range s.Files {
		if f.Deferred {
			ids = append(ids, v.Candidates(f)...)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// ChooseFiles records the files that the deferred sources of a submission stand for. The choice
// holds for all its experiments and their retries.
type ChooseFiles struct {
	Batch uint64 `json:"batch"`
	// Seen is the log index of the state on which the choice rests.
	Seen uint64 `json:"seen"`
	// Files replaces the files of the spec.
	Files []EarlierFile `json:"files,omitempty"`
	// Problem says why no choice is possible. The pending experiments then fail, and the sources
	// stay deferred for a retry.
	Problem message.Message `json:"problem,omitzero"`
}

// Kind implements Command.
func (*ChooseFiles) Kind() string { return "choose-files" }

func (c *ChooseFiles) apply(t *tx) Result {
	old := t.view().Batch(c.Batch)
	if old == nil || !old.Spec.DefersFiles() {
		return refuse(Conflict, message.New("files.nothing_deferred", "experiment", c.Batch))
	}
	for _, id := range t.view().DeferredSources(&old.Spec) {
		if e := t.view().Experiment(id); e == nil || e.ModifyIndex > c.Seen {
			return refuse(Conflict, message.New("files.source_changed", "experiment", id))
		}
	}
	if !c.Problem.IsZero() {
		return t.failPending(old, c.Problem)
	}
	b := *old
	b.Spec.Files = c.Files
	if len(c.Files) != len(old.Spec.Files) || b.Spec.DefersFiles() {
		return refuse(Invalid, message.New("files.choice_incomplete", "experiment", c.Batch))
	}
	t.put(&b)
	r := ok()
	for id := range b.Members() { // the queue and the lists must see the new spec
		e := t.experiment(id)
		if e.Status == Pending {
			e.QueuedAt = t.now // until now, it has not waited for the cluster
		}
		t.storeExperiment(e)
		r.Experiments = append(r.Experiments, id)
	}
	return r
}

// failPending ends the pending experiments of a batch without an attempt.
func (t *tx) failPending(b *Batch, why message.Message) Result {
	r := ok()
	for id := range b.Members() {
		e := t.experiment(id)
		if e.Status != Pending {
			continue
		}
		e.Class = ClassStartFailed
		e.Message = why
		t.end(e, Failed)
		t.putExperiment(e)
		r.Experiments = append(r.Experiments, id)
	}
	return r
}
