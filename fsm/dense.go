package fsm

import (
	"cmp"
	"iter"
	"math"
)

// dense is sorted for keys that are numbers with few gaps. It stores runs of neighbouring values without their keys, in a third of the memory.
// The zero value of V stands for no entry.
type dense[V comparable] struct {
	chunks sorted[uint64, *chunk[V]]
	size   int
}

// chunkLength leaves a chunk of pointers or interfaces just below a size class of the allocator.
const chunkLength = 15

type chunk[V comparable] struct {
	values [chunkLength]V
	edit   *edit // whose it is; others change a copy
}

func newDense[V comparable]() dense[V] {
	return dense[V]{chunks: newSorted[uint64, *chunk[V]](cmp.Compare[uint64])}
}

func (m dense[V]) get(k uint64) (v V) {
	if c := m.chunks.get(k / chunkLength); c != nil {
		return c.values[k%chunkLength]
	}
	return v
}

func (m *dense[V]) set(e *edit, k uint64, v V) {
	c := m.chunks.get(k / chunkLength)
	if c == nil || c.edit != e {
		own := &chunk[V]{edit: e}
		if c != nil {
			own.values = c.values
		}
		c = own
		m.chunks.set(e, k/chunkLength, c)
	}
	var none V
	if c.values[k%chunkLength] != none {
		m.size--
	}
	if c.values[k%chunkLength] = v; v != none {
		m.size++
	} else if c.values == [chunkLength]V{} {
		m.chunks.remove(e, k/chunkLength)
	}
}

func (m *dense[V]) remove(e *edit, k uint64) {
	var none V
	m.set(e, k, none)
}

func (m dense[V]) all() iter.Seq2[uint64, V] { return m.from(0) }

// from walks upwards from the first key that is not less than k.
func (m dense[V]) from(k uint64) iter.Seq2[uint64, V] {
	return func(yield func(uint64, V) bool) {
		var none V
		for number, c := range m.chunks.from(k / chunkLength) {
			for i, v := range &c.values {
				if key := number*chunkLength + uint64(i); v != none && key >= k && !yield(key, v) {
					return
				}
			}
		}
	}
}

// backward walks everything, greatest key first.
func (m dense[V]) backward() iter.Seq2[uint64, V] {
	return func(yield func(uint64, V) bool) {
		var none V
		for number, c := range m.chunks.down(math.MaxUint64) {
			for i := chunkLength - 1; i >= 0; i-- {
				if v := c.values[i]; v != none && !yield(number*chunkLength+uint64(i), v) {
					return
				}
			}
		}
	}
}

// first gives the value of the least key, the zero value if there is none.
func (m dense[V]) first() (none V) {
	if c := m.chunks.first(); c != nil {
		for _, v := range &c.values {
			if v != none {
				return v
			}
		}
	}
	return none
}
