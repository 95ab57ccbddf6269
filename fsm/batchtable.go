package fsm

import (
	"iter"
	"reflect"
)

// batchTable has all submissions by their numbers. They stay for ever, and people submit thousands that differ only in what they run.
// Such a one is packed: it names an earlier one as its model, and has only the lines in which its config or command differs.
type batchTable struct {
	stored dense[storedBatch]
	// models are the latest single submissions that had no model themselves, newest first.
	models [8]*Batch
}

// storedBatch is a *Batch or a *packedBatch.
type storedBatch interface{ unpack(id uint64) *Batch }

func (b *Batch) unpack(uint64) *Batch { return b }

type packedBatch struct {
	model *Batch
	// deltas has one for each of the texts, and then one for each word of the command.
	deltas string
}

// texts are the fields in which a packed batch may differ from its model, besides its number and command.
func (b *Batch) texts() [4]*string {
	return [...]*string{&b.Program, &b.Spec.Name, &b.Spec.Config, &b.Spec.Shell}
}

// word gives one word of the command, "" past its end.
func (b *Batch) word(i int) string {
	if i < len(b.Spec.Command) {
		return b.Spec.Command[i]
	}
	return ""
}

func (p *packedBatch) unpack(id uint64) *Batch {
	b, deltas := *p.model, p.deltas
	b.ID, b.Spec.Command = id, nil
	for _, text := range b.texts() {
		*text, deltas = applyDelta(*text, deltas)
	}
	if deltas != "" {
		b.Spec.Command = make([]string, 0, len(p.model.Spec.Command))
	}
	for i := 0; deltas != ""; i++ {
		var word string
		word, deltas = applyDelta(p.model.word(i), deltas)
		b.Spec.Command = append(b.Spec.Command, word)
	}
	return &b
}

// appendDeltas appends the deltas from a model to b. It also gives the total length of b's texts and command.
func (b *Batch) appendDeltas(deltas []byte, model *Batch) (_ []byte, whole int) {
	bases := model.texts()
	for i, text := range b.texts() {
		deltas, whole = appendDelta(deltas, *bases[i], *text), whole+len(*text)
	}
	for i, word := range b.Spec.Command {
		deltas, whole = appendDelta(deltas, model.word(i), word), whole+len(word)
	}
	return deltas, whole
}

// smallDeltas is about what a Batch takes without its texts. Deltas up to this size are never a reason to store a new model.
const smallDeltas = 512

// pack gives the smallest form from which the same batch comes back. A sweep stays whole, because each of its experiments reads it.
func (m *batchTable) pack(b *Batch) storedBatch {
	if b.Count != 1 {
		return b
	}
	buffer := make([]byte, 0, smallDeltas)
	for _, model := range m.models {
		if model == nil || model.User != b.User || model.Spec.Project != b.Spec.Project {
			continue
		}
		var whole int
		if buffer, whole = b.appendDeltas(buffer[:0], model); len(buffer) > max(smallDeltas, whole/2) {
			continue
		}
		if p := (&packedBatch{model, string(buffer)}); reflect.DeepEqual(p.unpack(b.ID), b) {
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
