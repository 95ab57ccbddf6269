//go:build full

package catalog

import (
	"strings"
	"testing"
	"unique"
)

// placedCatalog returns a catalog in which experiments 1 to n have small files on a and b, and a
// large one on a. Every other one has that on c too.
func placedCatalog(n uint64) *Catalog {
	c := &Catalog{placed: map[uint64]placement{}, indexed: func() {}}
	for experiment := uint64(1); experiment <= n; experiment++ {
		large := []string{"a c", "a"}[experiment%2]
		c.placed[experiment] = placement{current: true, groups: []group{{unique.Make("a b"), 10, 2}, {unique.Make(large), 1000, 1}}}
	}
	return c
}

func TestOnlyOnCountsOnlySafeMachines(t *testing.T) {
	for safe, want := range map[string]int64{"a b c": 1000, "b": 2000, "c": 1020, "": 2020} {
		machines := map[string]bool{}
		got := int64(0)
		for node := range strings.FieldsSeq(safe) {
			machines[node] = true
		}
		for _, x := range placedCatalog(2).OnlyOn("a", machines) {
			got += x.Bytes
		}
		if got != want {
			t.Errorf("with %q, %d bytes are only on a; want %d", safe, got, want)
		}
	}
}

func BenchmarkOnlyOn(b *testing.B) {
	c := placedCatalog(100_000)
	for b.Loop() {
		if only := c.OnlyOn("a", map[string]bool{"b": true, "c": true}); len(only) != 50_000 || len(c.Unchecked()) > 0 {
			b.Fatal(len(only))
		}
	}
}
