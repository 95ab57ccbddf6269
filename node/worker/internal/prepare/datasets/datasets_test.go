//go:build full

package datasets

import (
	"testing"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

func TestWithoutMountsOnlyTheSourceIsUsedInPlace(t *testing.T) {
	dir := layout.RealPath(t.TempDir())
	fixture.WriteFiles(t, dir, map[string]string{"source/a": "cat", "other/a": "dog"})
	copied := &tree{lease: &trees.Lease{}, root: dir + "/copy", anchor: dir + "/view", mark: localdata.Mark(dir + "/source")}
	for name, want := range map[string]string{"source": "input.in_place", "other": "input.cannot_mount", "gone": "input.cannot_mount"} {
		copied.original = dir + "/" + name
		v := &provision{h: &Hook{Node: &hook.Node{Dirs: layout.New(dir + "/runs")}}, o: hook.Request{Place: hook.Placement{Real: dir}}}
		err := v.placeAbsolute(t.Context(), &dataset{Input: fsm.Input{Path: copied.original}, tree: copied, source: copied.root})
		if said := append(v.Notes, message.Of(err))[0]; said.Code() != want || (err == nil) != (name == "source") {
			t.Errorf("%s: got %v and %v, want %s", name, v.Notes, err, want)
		}
	}
}
