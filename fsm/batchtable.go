package fsm

import (
	"iter"
	"reflect"
	"slices"
)

// batchTable has all submissions by their numbers. They stay for ever, and people submit thousands that differ only in what they run.
// Such a one is packed into a seventh of the memory: it names an earlier one as its model, and has only the differences.
type batchTable struct {
	stored sorted[uint64, storedBatch]
	// models are the latest single submissions that had no model themselves, newest first.
	models [8]*Batch
}

// storedBatch is a *Batch or a *packedBatch.
type storedBatch interface{ unpack(id uint64) *Batch }

func (b *Batch) unpack(uint64) *Batch { return b }

type packedBatch struct {
	model                        *Batch
	program, name, config, shell string
	command                      []string
}

func (p *packedBatch) unpack(id uint64) *Batch {
	b := *p.model
	b.ID, b.Program, b.Spec.Name, b.Spec.Config, b.Spec.Shell, b.Spec.Command = id, p.program, p.name, p.config, p.shell, p.command
	return &b
}

// pack gives the smallest form from which the same batch comes back. A sweep stays whole, because each of its experiments reads it.
func (m *batchTable) pack(b *Batch) storedBatch {
	if b.Count != 1 {
		return b
	}
	for _, model := range m.models {
		if model == nil || model.User != b.User || model.Spec.Project != b.Spec.Project {
			continue
		}
		p := &packedBatch{model, b.Program, b.Spec.Name, b.Spec.Config, b.Spec.Shell, slices.Clone(b.Spec.Command)} // a decoder leaves room for more
		if reflect.DeepEqual(p.unpack(b.ID), b) {
			return p
		}
		break // a person who changes the options each time should not cost a comparison with each model
	}
	copy(m.models[1:], m.models[:])
	m.models[0] = b
	return b
}

func (m *batchTable) set(e *edit, b *Batch) { m.stored.set(e, b.ID, m.pack(b)) }

func (m *batchTable) get(id uint64) *Batch {
	if s := m.stored.get(id); s != nil {
		return s.unpack(id)
	}
	return nil
}

func (m *batchTable) all() iter.Seq2[uint64, *Batch] { return m.from(0) }

// from walks upwards from a number.
func (m *batchTable) from(first uint64) iter.Seq2[uint64, *Batch] {
	stored := m.stored
	return func(yield func(uint64, *Batch) bool) {
		stored.from(first)(func(id uint64, s storedBatch) bool { return yield(id, s.unpack(id)) })
	}
}
