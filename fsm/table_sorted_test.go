//go:build full

package fsm

import (
	"cmp"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// A sorted map must say what a plain one says, whatever is done to it; and copies must stay as they were.
func TestSortedIsAMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		type moment struct {
			m    sorted[int, *int]
			want map[int]*int
		}
		constructors := []func(func(a, b int) int) sorted[int, *int]{
			newSorted[int, *int], newBoxedSorted[int, *int], newInlineSorted[int, *int],
		}
		create := constructors[rapid.IntRange(0, len(constructors)-1).Draw(t, "constructor")]
		m, want, e := create(cmp.Compare[int]), map[int]*int{}, new(edit)
		var kept []moment
		space := rapid.SampledFrom([]int{10, 300, 20_000}).Draw(t, "space")
		next := 0
		for range rapid.IntRange(1, 60).Draw(t, "rounds") {
			from, n := rapid.IntRange(0, space).Draw(t, "from"), rapid.IntRange(1, 400).Draw(t, "n")
			step := rapid.SampledFrom([]int{1, -1, 7919}).Draw(t, "step")
			what := rapid.SampledFrom([]string{"set", "set", "append", "remove", "keep"}).Draw(t, "what")
			for i := range n {
				k := ((from+i*step)%space + space) % space
				switch what {
				case "set":
					setRow(e, &m, k, &k)
					want[k] = &k
				case "append":
					next++
					k = space + next
					setRow(e, &m, k, &k)
					want[k] = &k
				case "remove":
					deleteRow(e, &m, k)
					delete(want, k)
				}
			}
			if what == "keep" {
				kept = append(kept, moment{m, maps.Clone(want)})
				e = new(edit)
			}
		}
		for _, k := range append(kept, moment{m, want}) {
			checkSorted(t, k.m, k.want, rapid.IntRange(-1, space+next+1).Draw(t, "key"))
		}
	})
}

func checkSorted(t *rapid.T, s sorted[int, *int], want map[int]*int, at int) {
	keys := slices.Sorted(maps.Keys(want))
	if got := keysOf(s.all()); !slices.Equal(got, keys) {
		t.Fatalf("keys %v, want %v", got, keys)
	}
	for _, k := range append(keys, at) {
		if s.get(k) != want[k] {
			t.Fatalf("%d has another value", k)
		}
	}
	if len(keys) == 0 && s.first() != nil || len(keys) > 0 && s.first() != want[keys[0]] {
		t.Fatal("first did not return the value of the least key")
	}
	i, found := slices.BinarySearch(keys, at)
	if got := keysOf(s.from(at)); !slices.Equal(got, keys[i:]) {
		t.Fatalf("from %d come %v, want %v", at, got, keys[i:])
	}
	if found {
		i++
	}
	down := slices.Clone(keys[:i])
	slices.Reverse(down)
	if got := keysOf(s.down(at)); !slices.Equal(got, down) {
		t.Fatalf("down from %d come %v, want %v", at, got, down)
	}
	for k := range s.from(at) { // who has seen enough gets no more
		if k < at {
			t.Fatalf("%d comes from %d", k, at)
		}
		break
	}
}

func keysOf(seq func(func(int, *int) bool)) []int {
	var keys []int
	for k := range seq {
		keys = append(keys, k)
	}
	return keys
}
