package fsm

import (
	"iter"
	"reflect"
)

// key remembers the answer to an entry that carried an idempotency key.
type key struct {
	ID     string   `json:"id"` // user and key
	Seq    uint64   `json:"seq"`
	Digest []byte   `json:"digest"` // of kind and body: the same key for another request is refused
	At     nanotime `json:"at"`
	Result Result   `json:"result"`
}

// keyTable has the keys by their IDs, and in the order in which they are forgotten.
type keyTable struct {
	byID  sorted[string, *packedKey]
	bySeq sorted[uint64, *packedKey]
}

// packedKey is the key of a change of one experiment, in a quarter of the memory.
type packedKey struct {
	id                     string
	seq, index, experiment uint64
	at                     nanotime
	digest                 [digestSize]byte
	// whole is set where the other fields would not give the same key back.
	whole *key
}

func packKey(k *key) *packedKey {
	p, rest := &packedKey{id: k.ID, seq: k.Seq, at: k.At, whole: k}, k.Result
	code, index, experiments := take(&rest.Code), take(&rest.Index), take(&rest.Experiments)
	if code == OK && len(experiments) == 1 && len(k.Digest) == digestSize && reflect.ValueOf(&rest).Elem().IsZero() {
		p.index, p.experiment, p.digest, p.whole = index, experiments[0], [digestSize]byte(k.Digest), nil
	}
	return p
}

// unpack gives nil for nil.
func (p *packedKey) unpack() *key {
	switch {
	case p == nil:
		return nil
	case p.whole != nil:
		return p.whole
	}
	return &key{ID: p.id, Seq: p.seq, Digest: p.digest[:], At: p.at, Result: Result{Code: OK, Index: p.index, Experiments: []uint64{p.experiment}}}
}

func (m *keyTable) set(e *edit, k *key) {
	p := packKey(k)
	m.byID.set(e, k.ID, p)
	m.bySeq.set(e, k.Seq, p)
}

func (m *keyTable) remove(e *edit, p *packedKey) {
	m.byID.remove(e, p.id)
	m.bySeq.remove(e, p.seq)
}

func (m keyTable) get(id string) *key { return m.byID.get(id).unpack() }

// all walks them by their IDs.
func (m keyTable) all() iter.Seq2[string, *key] {
	return func(yield func(string, *key) bool) {
		m.byID.all()(func(id string, p *packedKey) bool { return yield(id, p.unpack()) })
	}
}
