package fsm

import "slices"

// Without a Spec.Fingerprint, a ResumeRecord covers all scripts of one name, such as train.py. That
// is reason enough not to pause a run, but a pause then needs evidence from the run's own batch.

// batchResumed reports whether e's batch confirms that its program resumes. Earlier versions
// require no confirmation.
func (v View) batchResumed(e *Experiment) bool {
	if v.Version() < Version18 {
		return true
	}
	b := v.batches.get(e.Batch) // the indexes may hold an older copy
	return b != nil && b.Resumed
}

func (t *tx) setBatchResumed(e *Experiment, resumed bool) {
	b := *t.batches.get(e.Batch)
	if t.meta.version() >= Version18 && b.Resumed != resumed {
		b.Resumed = resumed
		t.put(&b)
	}
}

// beginBatchVerdicts marks the batches whose attempts have resumed and never started over, and
// drops the pause requests that rested on a script's name.
func (t *tx) beginBatchVerdicts() {
	t.meta.Version = Version18 // the calls below must apply the new rule
	v := t.view()
	startedOver := map[uint64]bool{}
	for _, e := range slices.Collect(v.Experiments()) {
		for a := range v.Attempts(e.ID) {
			if a.Verdict != "" {
				startedOver[e.Batch] = startedOver[e.Batch] || a.Verdict == VerdictStartedOver
				t.setBatchResumed(e, !startedOver[e.Batch])
			}
		}
	}
	t.reviewPauses()
}
