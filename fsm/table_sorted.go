package fsm

import (
	"iter"

	"github.com/tidwall/btree"
)

// sorted is a map in the order of its keys. Copying it is free, and copies are independent as long
// as each is changed with its own edits. A map must not be changed while it is being iterated.
//
// Its operations are fields and functions, not methods. The compiler generates the methods of every
// generic type that View leads to again in each package that imports fsm, which would double the
// time of a build.
type sorted[K, V any] struct{ *sortedTree[K, V] }

// sortedTree is one version of a sorted map.
type sortedTree[K, V any] struct {
	// get returns the value of a key, and first that of the least key, or else the zero value.
	get   func(K) V
	first func() V
	// all ascends from the least key. from ascends and down descends from a key, inclusive.
	all        func() iter.Seq2[K, V]
	from, down func(K) iter.Seq2[K, V]

	// Only owner may call store and delete. Other edits change a clone.
	owner  *edit
	store  func(K, V)
	delete func(K)
	clone  func(owner *edit) *sortedTree[K, V]
}

type entry[K, V any] struct {
	key   K
	value V
}

// edit is one round of changes. Once a copy of the map is handed out, changes need a new one.
type edit struct{ _ byte } // not empty: each has an address of its own

// pageDegree is half of how many entries a page of the tree has room for.
const pageDegree = 16

// newSorted returns a map that stores its values as interfaces. All maps with the same key type
// then share one instantiation of the B-tree, each of which takes a second to compile.
func newSorted[K, V any](order func(a, b K) int) sorted[K, V] {
	l := &layout[K, V, any]{
		pack:   func(v V) any { return v },
		unpack: func(s any) V { v, _ := s.(V); return v }, // s is nil for a missing key
		visit: func(yield func(K, V) bool) func(entry[K, any]) bool {
			return func(e entry[K, any]) bool { return yield(e.key, e.value.(V)) }
		},
	}
	return l.newMap(order)
}

// newInlineSorted returns a map that stores its values in its pages, for the indexes that every
// scheduler pass scans.
func newInlineSorted[K, V any](order func(a, b K) int) sorted[K, V] {
	same := func(v V) V { return v }
	l := &layout[K, V, V]{
		pack:   same,
		unpack: same,
		visit: func(yield func(K, V) bool) func(entry[K, V]) bool {
			return func(e entry[K, V]) bool { return yield(e.key, e.value) }
		},
	}
	return l.newMap(order)
}

// layout converts between a map's values and the type S that its B-tree stores.
type layout[K, V, S any] struct {
	pack   func(V) S
	unpack func(S) V
	visit  func(yield func(K, V) bool) func(entry[K, S]) bool
}

func (l *layout[K, V, S]) newMap(order func(a, b K) int) sorted[K, V] {
	less := func(a, b entry[K, S]) bool { return order(a.key, b.key) < 0 }
	tree := btree.NewBTreeGOptions(less, btree.Options{NoLocks: true, Degree: pageDegree})
	return sorted[K, V]{l.bind(tree, nil)}
}

func (l *layout[K, V, S]) bind(tree *btree.BTreeG[entry[K, S]], owner *edit) *sortedTree[K, V] {
	return &sortedTree[K, V]{
		get: func(k K) V {
			found, _ := tree.Get(entry[K, S]{key: k})
			return l.unpack(found.value)
		},
		first: func() V {
			found, _ := tree.Min()
			return l.unpack(found.value)
		},
		all: func() iter.Seq2[K, V] {
			return func(yield func(K, V) bool) { tree.Scan(l.visit(yield)) }
		},
		from: func(k K) iter.Seq2[K, V] {
			return func(yield func(K, V) bool) { tree.Ascend(entry[K, S]{key: k}, l.visit(yield)) }
		},
		down: func(k K) iter.Seq2[K, V] {
			return func(yield func(K, V) bool) { tree.Descend(entry[K, S]{key: k}, l.visit(yield)) }
		},
		owner:  owner,
		store:  func(k K, v V) { tree.Set(entry[K, S]{k, l.pack(v)}) },
		delete: func(k K) { tree.Delete(entry[K, S]{key: k}) },
		clone:  func(owner *edit) *sortedTree[K, V] { return l.bind(tree.Copy(), owner) },
	}
}

// setRow adds or replaces the value of a key.
func setRow[K, V any](e *edit, m *sorted[K, V], k K, v V) { writable(e, m).store(k, v) }

// deleteRow removes a key, if it is present.
func deleteRow[K, V any](e *edit, m *sorted[K, V], k K) { writable(e, m).delete(k) }

// writable returns a version of m that belongs to e. Readers of the previous one are unaffected.
func writable[K, V any](e *edit, m *sorted[K, V]) *sortedTree[K, V] {
	if m.owner != e {
		m.sortedTree = m.clone(e)
	}
	return m.sortedTree
}
