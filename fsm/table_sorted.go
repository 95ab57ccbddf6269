package fsm

import (
	"iter"

	"github.com/tidwall/btree/v2"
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

// Each type of entry needs its own instantiation of the B-tree, which takes most of a second to
// compile. The constructors below trade the speed of a map against that.

// newSorted returns a map that stores its values as interfaces, and so shares its instantiation
// with all maps of the same key type.
func newSorted[K, V any](order func(a, b K) int) sorted[K, V] {
	l := &layout[K, V, K, any]{
		order:  func(a, b entry[K, any]) int { return order(a.key, b.key) },
		pack:   func(k K, v V) entry[K, any] { return entry[K, any]{k, v} },
		unpack: unboxed[V],
		visit: func(yield func(K, V) bool) func(entry[K, any]) bool {
			return func(e entry[K, any]) bool { return yield(e.key, e.value.(V)) }
		},
	}
	return l.newMap()
}

// newBoxedSorted returns a map that also stores its keys as interfaces, and so shares one
// instantiation with all others. A lookup allocates, so it is for maps that no scheduler pass reads
// for each experiment.
func newBoxedSorted[K, V any](order func(a, b K) int) sorted[K, V] {
	l := &layout[K, V, any, any]{
		order:  func(a, b entry[any, any]) int { return order(a.key.(K), b.key.(K)) },
		pack:   func(k K, v V) entry[any, any] { return entry[any, any]{k, v} },
		unpack: unboxed[V],
		visit: func(yield func(K, V) bool) func(entry[any, any]) bool {
			return func(e entry[any, any]) bool { return yield(e.key.(K), e.value.(V)) }
		},
	}
	return l.newMap()
}

// newInlineSorted returns a map that stores its values in its pages, for the indexes that every
// scheduler pass scans.
func newInlineSorted[K, V any](order func(a, b K) int) sorted[K, V] {
	l := &layout[K, V, K, V]{
		order:  func(a, b entry[K, V]) int { return order(a.key, b.key) },
		pack:   func(k K, v V) entry[K, V] { return entry[K, V]{k, v} },
		unpack: func(v V) V { return v },
		visit: func(yield func(K, V) bool) func(entry[K, V]) bool {
			return func(e entry[K, V]) bool { return yield(e.key, e.value) }
		},
	}
	return l.newMap()
}

// unboxed returns the value in an interface, or the zero value for the nil of a missing key.
func unboxed[V any](stored any) V {
	v, _ := stored.(V)
	return v
}

// layout converts between a map's keys and values and the types SK and SV that its B-tree stores.
type layout[K, V, SK, SV any] struct {
	order  func(a, b entry[SK, SV]) int
	pack   func(K, V) entry[SK, SV]
	unpack func(SV) V
	visit  func(yield func(K, V) bool) func(entry[SK, SV]) bool
}

func (l *layout[K, V, SK, SV]) newMap() sorted[K, V] {
	tree := btree.NewTableOptions(btree.TableOptions[entry[SK, SV]]{Compare: l.order})
	return sorted[K, V]{l.bind(tree, nil)}
}

func (l *layout[K, V, SK, SV]) bind(tree *btree.Table[entry[SK, SV]], owner *edit) *sortedTree[K, V] {
	var none V
	return &sortedTree[K, V]{
		get: func(k K) V { return l.unpack(tree.Get(l.pack(k, none)).value) },
		first: func() V {
			found, _ := tree.Front()
			return l.unpack(found.value)
		},
		all: func() iter.Seq2[K, V] {
			return func(yield func(K, V) bool) { tree.All()(l.visit(yield)) }
		},
		from: func(k K) iter.Seq2[K, V] {
			return func(yield func(K, V) bool) { tree.Ascend(l.pack(k, none))(l.visit(yield)) }
		},
		down: func(k K) iter.Seq2[K, V] {
			return func(yield func(K, V) bool) { tree.Descend(l.pack(k, none))(l.visit(yield)) }
		},
		owner:  owner,
		store:  func(k K, v V) { tree.Set(l.pack(k, v)) },
		delete: func(k K) { tree.Delete(l.pack(k, none)) },
		clone:  func(owner *edit) *sortedTree[K, V] { return l.bind(tree.Clone(), owner) },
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
