package fsm

import (
	"slices"
)

// Unchecked returns the datasets whose originals must be read before a spec gets their version.
func (v View) Unchecked(s *Spec) (found []*Dataset) {
	for _, in := range s.Inputs {
		if !in.Latest {
			continue
		}
		if d := v.datasetNamed(in.Dataset); d != nil && !slices.Contains(found, d) {
			found = append(found, d)
		}
	}
	return found
}

// UseLatest moves a batch to the current versions of the datasets whose originals a machine has just
// read. A batch that has started without waiting for that keeps its versions.
type UseLatest struct {
	Batch uint64 `json:"batch"`
	Node  string `json:"node"`
}

// Kind implements Command.
func (*UseLatest) Kind() string { return "use-latest" }

func (c *UseLatest) apply(t *tx) Result {
	old := t.batches.get(c.Batch)
	if old == nil {
		return ok()
	}
	started := slices.ContainsFunc(slices.Collect(old.Members()), func(id uint64) bool { return t.experiments.get(id).Attempts > 0 })
	b := *old
	b.Spec.Inputs = slices.Clone(b.Spec.Inputs)
	for i := range b.Spec.Inputs {
		in := &b.Spec.Inputs[i]
		d := t.view().datasetNamed(in.Dataset)
		if !in.Latest || d == nil || d.Node != c.Node {
			continue
		}
		in.Latest = false
		if !started {
			in.Tree = d.Current().Tree
			in.Version = d.Current().Number
		}
	}
	t.replaceInputs(&b)
	t.collectTrees()
	return ok()
}
