package present

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestSmallestGivesTheStartOfTheSortedList(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var rows []row
		for _, key := range rapid.SliceOfN(rapid.StringMatching(`[a-d]{1,3}`), 0, 60).Draw(t, "keys") {
			rows = append(rows, row{key: key})
		}
		n := rapid.IntRange(1, 8).Draw(t, "n")
		order := func(a, b row) int { return strings.Compare(a.key, b.key) }
		want := slices.SortedFunc(slices.Values(rows), order)[:min(n, len(rows))]
		if got := smallest(rows, n, order); !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}
