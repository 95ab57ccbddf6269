package fsm

import "iter"

// experimentTable has all experiments by their numbers. They stay for ever, so those that have ended are packed.
type experimentTable struct {
	stored dense[storedExperiment]
}

// storedExperiment is an *Experiment or a *packedExperiment.
type storedExperiment interface {
	// unpack uses the buffer if it has to make the record, or a new buffer for nil.
	unpack(id uint64, buffer *experimentBuffer) *Experiment
	summary() experimentSummary
}

// experimentSummary has the fields that are looked up for thousands of experiments at a time, and costs no allocation.
type experimentSummary struct {
	user, project   string
	status, outcome Status
	token           Token
	modifyIndex     uint64
}

func (e *Experiment) summary() experimentSummary {
	return experimentSummary{user: e.User, project: e.Project, status: e.Status, outcome: e.Outcome(), token: e.Token, modifyIndex: e.ModifyIndex}
}

func (e *Experiment) unpack(uint64, *experimentBuffer) *Experiment { return e }

func (m *experimentTable) set(e *edit, x *Experiment) { m.stored.set(e, x.ID, packExperiment(x)) }

func (m experimentTable) get(id uint64) *Experiment {
	if s := m.stored.get(id); s != nil {
		return s.unpack(id, nil)
	}
	return nil
}

// open is get for an experiment that has not ended, and else nil.
func (m experimentTable) open(id uint64) *Experiment {
	if e, whole := m.stored.get(id).(*Experiment); whole && !e.Status.Ended() {
		return e
	}
	return nil
}

// summary gives the zero value for an experiment that does not exist.
func (m experimentTable) summary(id uint64) experimentSummary {
	if s := m.stored.get(id); s != nil {
		return s.summary()
	}
	return experimentSummary{}
}

// scan unpacks all that it walks into one buffer. It clears the buffer at the end, so a record that was wrongly kept is empty and tests notice it.
func scan(stored iter.Seq2[uint64, storedExperiment]) iter.Seq2[uint64, *Experiment] {
	return func(yield func(uint64, *Experiment) bool) {
		buffer := new(experimentBuffer)
		stored(func(id uint64, s storedExperiment) bool { return yield(id, s.unpack(id, buffer)) })
		*buffer = experimentBuffer{}
	}
}

// Experiments walks all experiments in the order of their numbers. It allocates each one that has ended; Scan does not.
func (v View) Experiments() iter.Seq[*Experiment] {
	return func(yield func(*Experiment) bool) {
		v.experiments.stored.all()(func(id uint64, s storedExperiment) bool { return yield(v.redactExperiment(s.unpack(id, nil))) })
	}
}

// Scan is Experiments for a caller who keeps none of them: a record, with its Results and ExitCode, is valid only until the next one.
// Experiment gives one that may be kept.
func (v View) Scan() iter.Seq[*Experiment] {
	return v.redactExperiments(values(scan(v.experiments.stored.all())))
}

// ScanNewest is Scan from the newest number down.
func (v View) ScanNewest() iter.Seq[*Experiment] {
	return v.redactExperiments(values(scan(v.experiments.stored.backward())))
}

// ScanBatch is Scan for the experiments of one submission.
func (v View) ScanBatch(b *Batch) iter.Seq[*Experiment] {
	return v.redactExperiments(func(yield func(*Experiment) bool) {
		scan(v.experiments.stored.from(b.ID))(func(id uint64, e *Experiment) bool { return id < b.ID+uint64(b.Count) && yield(e) })
	})
}

// ScanThese is Scan for the experiments with the given numbers, as far as they exist.
func (v View) ScanThese(ids []uint64) iter.Seq[*Experiment] {
	return v.redactExperiments(values(scan(func(yield func(uint64, storedExperiment) bool) {
		for _, id := range ids {
			if s := v.experiments.stored.get(id); s != nil && !yield(id, s) {
				return
			}
		}
	})))
}
