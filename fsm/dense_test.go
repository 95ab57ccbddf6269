package fsm

import (
	"iter"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func wantDense(t *testing.T, m dense[int], want map[uint64]int, from uint64) {
	t.Helper()
	keysOf := func(seq iter.Seq2[uint64, int]) (keys []uint64) {
		for k, v := range seq {
			if keys = append(keys, k); v != want[k] || m.get(k) != v {
				t.Fatalf("key %d has %d and %d, want %d", k, v, m.get(k), want[k])
			}
		}
		return keys
	}
	keys, backward := slices.Sorted(maps.Keys(want)), keysOf(m.backward())
	slices.Reverse(backward)
	later, _ := slices.BinarySearch(keys, from)
	if !slices.Equal(keysOf(m.all()), keys) || !slices.Equal(backward, keys) || !slices.Equal(keysOf(m.from(from)), keys[later:]) || m.size != len(keys) {
		t.Fatalf("it has %d keys: %v, backward %v, from %d %v; want %v", m.size, keysOf(m.all()), backward, from, keysOf(m.from(from)), keys)
	}
	if first := append(keys, 0)[0]; m.first() != want[first] || m.get(from) != want[from] {
		t.Fatalf("first %d, want %d; key %d has %d, want %d", m.first(), want[first], from, m.get(from), want[from])
	}
}

func TestDenseIsAMapWhoseCopiesNeverChange(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	key := func() uint64 { return []uint64{0, 1000, math.MaxUint64 - 39}[random.IntN(3)] + random.Uint64N(40) }
	m, want := newDense[int](), map[uint64]int{}
	for round := range 600 {
		old, oldWant, e := m, maps.Clone(want), new(edit)
		for range random.IntN(12) {
			if k := key(); round/100%2 == 0 && random.IntN(3) > 0 {
				want[k] = 1 + random.IntN(100)
				m.set(e, k, want[k])
			} else {
				delete(want, k)
				m.remove(e, k)
			}
		}
		wantDense(t, m, want, key())
		wantDense(t, old, oldWant, key())
	}
}
