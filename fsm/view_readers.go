package fsm

import (
	"slices"
	"time"
)

// ReadsCode reports whether a user other than an administrator may read the code and the inputs of
// a batch. A copy of a machine's cvlab-kit is nobody's own.
func (v View) ReadsCode(user string, b *Batch) bool {
	p := v.projects.get(b.Spec.ProjectName())
	isShared := b.Spec.KitCopy || (p != nil && (p.Private || p.Defaults[b.User].SharesCode))
	return b.User == user || (isShared && p.readBy(user))
}

// HidesCode reports whether the view's user may not read the code and the inputs of a batch.
func (v View) HidesCode(b *Batch) bool { return v.viewer != "" && !v.ReadsCode(v.viewer, b) }

// BatchesOfCode returns the batches that run a code snapshot, oldest first. It omits hidden ones.
func (v View) BatchesOfCode(digest string) (found []*Batch) {
	for _, b := range v.batches.all() {
		if b.Spec.Code == digest && !v.Hides(b.ID) {
			found = append(found, b)
		}
	}
	return found
}

// ReadsDataset reports whether a user may read the dataset that a run, submitted at some time, had
// as an input. A dataset that was added later under the same name is another one.
func (v View) ReadsDataset(user string, in Input, submitted time.Time) bool {
	d := v.datasetNamed(in.Dataset)
	if d == nil || !v.MayUseDataset(user, d) {
		return false
	}
	return !d.CreatedAt.After(submitted) || slices.ContainsFunc(d.Versions, func(x DatasetVersion) bool { return x.Tree == in.Tree })
}
