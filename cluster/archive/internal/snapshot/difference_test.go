//go:build full

package snapshot

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

func TestApplyInvertsSince(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	generate := func() *Snapshot {
		s := &Snapshot{Rev: random.Int64(), Shape: Shape{Links: map[string]string{}, Dirs: map[string]DirInfo{}}}
		for i := range 8 {
			switch name, version := fmt.Sprint(i), random.Int64N(2); random.IntN(4) {
			case 0:
				s.Entries = append(s.Entries, store.Entry{Path: name, Content: store.Content{Size: version}})
			case 1:
				s.Shape.Dirs[name] = DirInfo{Modified: version}
			case 2:
				s.Shape.Links[name] = fmt.Sprint(version)
			}
		}
		return s
	}
	for range 2000 {
		earlier, want := generate(), generate()
		got := earlier.Apply(want.Since(earlier))
		sameShape := maps.Equal(got.Shape.Dirs, want.Shape.Dirs) && maps.Equal(got.Shape.Links, want.Shape.Links)
		if got.Rev != want.Rev || !slices.Equal(got.Entries, want.Entries) || !sameShape {
			t.Fatalf("from %+v: got %+v, want %+v", earlier, got, want)
		}
		if added, removed := want.Since(want); len(added.Entries)+len(added.Shape.Dirs)+len(added.Shape.Links)+len(removed) > 0 {
			t.Fatalf("%+v differs from itself", want)
		}
	}
}
