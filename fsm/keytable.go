package fsm

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"reflect"
	"slices"
	"strings"
)

// key remembers the answer to an entry that carried an idempotency key.
type key struct {
	ID     string   `json:"id"` // user and key
	Seq    uint64   `json:"seq"`
	Digest []byte   `json:"digest"` // of kind and body: the same key for another request is refused
	At     nanotime `json:"at"`
	Result Result   `json:"result"`
}

// keyTable has the keys by the hashes of their IDs, and in the order in which they are forgotten.
type keyTable struct {
	byHash sorted[keyHash, *packedKey]
	bySeq  dense[*packedKey]
}

// keyHash stands for an ID in the tree, where a comparison with the ID itself would be a cache miss. It has 128 bits, so two IDs never share one by chance.
type keyHash struct{ high, low uint64 }

func hashKey(id string) keyHash {
	sum := sha256.Sum256([]byte(id))
	return keyHash{binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:])}
}

func (a keyHash) compare(b keyHash) int {
	if a.high != b.high {
		return cmp.Compare(a.high, b.high)
	}
	return cmp.Compare(a.low, b.low)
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
	m.byHash.set(e, hashKey(k.ID), p)
	m.bySeq.set(e, k.Seq, p)
}

func (m *keyTable) remove(e *edit, p *packedKey) {
	m.byHash.remove(e, hashKey(p.id))
	m.bySeq.remove(e, p.seq)
}

func (m keyTable) get(id string) *key { return m.byHash.get(hashKey(id)).unpack() }

// all walks them by their IDs.
func (m keyTable) all() iter.Seq2[string, *key] {
	return func(yield func(string, *key) bool) {
		for _, p := range slices.SortedFunc(values(m.byHash.all()), func(a, b *packedKey) int { return strings.Compare(a.id, b.id) }) {
			if !yield(p.id, p.unpack()) {
				return
			}
		}
	}
}
