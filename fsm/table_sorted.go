package fsm

import (
	"iter"

	"github.com/tidwall/btree"
)

// sorted is a map in the order of its keys. A copy of it costs nothing, and neither ever sees what is changed in the other, as long as
// each is changed with edits of its own.
//
// Who walks a map must not change it meanwhile: collect first.
type sorted[K, V any] struct {
	tree tree[entry[K, V]]
	edit *edit // whose the tree is; others copy what they change
}

// tree hides the B-tree's type. If View led to it, the compiler would make all of its methods for all tables again in each package that
// imports fsm, which more than doubles the time of a build.
type tree[T any] interface {
	Get(T) (T, bool)
	Set(T) (T, bool)
	Delete(T) (T, bool)
	Min() (T, bool)
	Scan(func(T) bool)
	Ascend(T, func(T) bool)
	Descend(T, func(T) bool)
	Clone() tree[T]
}

type bTree[T any] struct{ *btree.BTreeG[T] }

func (t bTree[T]) Clone() tree[T] { return bTree[T]{t.Copy()} }

type entry[K, V any] struct {
	key   K
	value V
}

// edit is one round of changes. Once a copy of the map is handed out, changes need a new one.
type edit struct{ _ byte } // not empty: each has an address of its own

func newSorted[K, V any](order func(a, b K) int) sorted[K, V] {
	less := func(a, b entry[K, V]) bool { return order(a.key, b.key) < 0 }
	return sorted[K, V]{tree: bTree[entry[K, V]]{btree.NewBTreeGOptions(less, btree.Options{NoLocks: true, Degree: pageDegree})}}
}

// pageDegree is half of how many entries a page of the tree has room for.
const pageDegree = 16

// get gives the value of a key, the zero value if there is none.
func (m sorted[K, V]) get(k K) V {
	found, _ := m.tree.Get(entry[K, V]{key: k})
	return found.value
}

// set puts a value in, or in the place of the one that has this key.
func (m *sorted[K, V]) set(e *edit, k K, v V) {
	m.own(e)
	m.tree.Set(entry[K, V]{k, v})
}

// remove takes out the entry of a key, if there is one.
func (m *sorted[K, V]) remove(e *edit, k K) {
	m.own(e)
	m.tree.Delete(entry[K, V]{key: k})
}

// own makes the tree the edit's. Readers of the old one go on with it.
func (m *sorted[K, V]) own(e *edit) {
	if m.edit != e {
		m.tree, m.edit = m.tree.Clone(), e
	}
}

// all walks everything, least key first.
func (m sorted[K, V]) all() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		m.tree.Scan(func(e entry[K, V]) bool { return yield(e.key, e.value) })
	}
}

// from walks upwards from the first key that is not less than k.
func (m sorted[K, V]) from(k K) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		m.tree.Ascend(entry[K, V]{key: k}, func(e entry[K, V]) bool { return yield(e.key, e.value) })
	}
}

// down walks downwards from the last key that is not greater than k.
func (m sorted[K, V]) down(k K) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		m.tree.Descend(entry[K, V]{key: k}, func(e entry[K, V]) bool { return yield(e.key, e.value) })
	}
}

// first gives the value of the least key, the zero value if there is none.
func (m sorted[K, V]) first() V {
	found, _ := m.tree.Min()
	return found.value
}
