//go:build full

package browser

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

func TestDeletingCheckpointsListsThemFirst(t *testing.T) {
	l := newLab(t, machine("gpu-1", "RTX 4090", 1, 24<<30))
	id := l.submit("minji", "", spec.Request{Command: []string{"train"}})[0]
	token := l.plan()[0]
	l.change(func() {
		l.files[token] = map[string]written{"best.pt": {size: 1 << 20}, "<b>last.pt": {size: 2 << 20}}
	})
	l.finish(id, fsm.ClassCompleted, 0, "")

	x := l.openAs("minji", fsm.Member, "/runs/1")
	x.click(`.acts [aria-label="More"]`)
	x.click(`[role="menuitem"]`, "Delete checkpoints")
	x.read("Keep 1/best.pt", "dialog")
	x.read("Delete 1/<b>last.pt", "dialog")
	x.click("dialog button", "Delete checkpoints")
	x.read("Deleted checkpoints of 1 run")
	if deleted := l.state.View().Attempt(token).Deleted; len(deleted) != 1 || !deleted.Has("<b>last.pt") {
		t.Errorf("deleted %v", deleted)
	}
}
