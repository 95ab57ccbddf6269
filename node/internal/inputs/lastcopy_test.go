//go:build full

package inputs

import (
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestTwoCopiesDoNotRelyOnEachOther(t *testing.T) {
	tree := &fsm.Tree{Kind: fsm.TreeDataset, Holders: []fsm.Holder{
		{Node: "a", State: fsm.HolderWanted},
		{Node: "b", State: fsm.HolderComplete, Original: true},
		{Node: "c", State: fsm.HolderComplete},
		{Node: "d", State: fsm.HolderComplete},
	}}
	for _, c := range []struct {
		self, offline string
		want          []string
	}{{"c", "", []string{"b"}}, {"c", "b", []string{"b"}}, {"d", "", nil}, {"d", "c", []string{"b"}}} {
		online := map[string]bool{"a": true, "b": true, "c": true, "d": true}
		delete(online, c.offline)
		if got := originalsReliedOn(tree, c.self, online); !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
