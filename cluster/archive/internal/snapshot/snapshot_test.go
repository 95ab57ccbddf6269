//go:build full

package snapshot

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

func TestMerge(t *testing.T) {
	file := func(name string, size, second int64) store.Entry {
		return store.Entry{Path: name, Content: store.Content{Size: size}, Modified: time.Unix(second, 0)}
	}
	a, b := file("a", 10, 5), file("b", 10, 5)
	sound := &Snapshot{Verdict: &Verdict{}}
	torn := &Snapshot{Evidence: runs.Evidence{Cause: runs.CauseOpen, Path: "a"}, Damaged: []string{"a"}}
	handed := &Snapshot{Verdict: &Verdict{}, HandedOn: []string{"a"}, Successor: runs.Ref{Attempt: 2}}
	withDir := &Snapshot{Verdict: &Verdict{}, Shape: Shape{Dirs: map[string]DirInfo{"a": {}}}}
	for name, c := range map[string]struct {
		older, newer *Snapshot
		want         *Snapshot // nil for newer itself
	}{
		"the same":                    {sound.With(a), sound.With(a), nil},
		"a new file":                  {sound.With(a), sound.With(a, b), nil},
		"written later":               {sound.With(a), sound.With(file("a", 3, 6)), nil},
		"a lost file":                 {sound.With(a, b), sound.With(b), sound.With(a, b)},
		"a lost end":                  {sound.With(a), sound.With(file("a", 3, 5)), sound.With(a)},
		"an earlier version":          {sound.With(a), sound.With(file("a", 20, 4)), sound.With(a)},
		"a lost directory":            {withDir.With(file("a/x", 1, 1)), sound.With(), withDir.With(file("a/x", 1, 1))},
		"a file became a directory":   {sound.With(a), withDir.With(file("a/x", 1, 6)), nil},
		"a directory became a file":   {withDir.With(file("a/x", 1, 1)), sound.With(a), nil},
		"evidence stays":              {torn.With(a), sound.With(a), torn.With(a)},
		"a verdict stays":             {sound.With(a), torn.With(a), sound.With(a)},
		"an unchecked one has no say": {new(Snapshot).With(a), torn.With(a), nil},
		"a handover stays":            {handed.With(a), sound.With(a), handed.With(a)},
		"a handover is added":         {sound.With(a), handed.With(a), nil},
	} {
		t.Run(name, func(t *testing.T) {
			c.older.Rev = 1
			c.older.Ended = true
			c.newer.Rev = 2
			c.newer.Ended = true
			older := c.older.With()
			newer := c.newer.With()
			got := Merge(older, newer)
			if !cmp.Equal(older, c.older) || !cmp.Equal(newer, c.newer) {
				t.Error("an argument was modified")
			}
			if Merge(older, got) != got || Merge(got, got) != got {
				t.Error("merging again changes the result")
			}
			if c.want == nil {
				if got != newer {
					t.Errorf("got %+v, want the newer snapshot", got)
				}
				return
			}
			c.want.Rev = max(got.Rev, newer.Rev+1)
			c.want.Ended = true
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}
