package runs

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

func TestGaps(t *testing.T) {
	heldBack := func(isReverted bool) message.Message {
		return HeldBack(isReverted, 1, message.Plain("torn"), message.Plain("last.pt"), "cvlab get 1 last.pt")
	}
	lost := message.New("resume.files_lost", "attempt", 1, "node", "gpu1")
	for _, c := range []struct {
		name                  string
		missing               message.Message
		hasAllUsable, hasSave bool
	}{
		{"nothing", message.Message{}, true, true},
		{"an earlier state", heldBack(true), true, true},
		{"no earlier state", heldBack(false), true, false},
		{"an earlier version, in an older release", message.New("resume.file_reverted"), true, true},
		{"no earlier version, in an older release", message.New("resume.file_left_out"), true, false},
		{"lost files", lost, false, false},
		{"a torn save and lost files", message.All([]message.Message{heldBack(true), lost}), false, false},
		{"a newer release's reason", message.New("resume.held_back_otherwise"), false, false},
		{"plain text", message.Plain("resume.held_back"), false, false},
	} {
		gap := GapOf(&fsm.Restored{Missing: c.missing})
		if gap.HasAllUsable() != c.hasAllUsable || gap.HasSave() != c.hasSave {
			t.Errorf("%s: HasAllUsable is %v and HasSave is %v, want %v and %v", c.name, gap.HasAllUsable(), gap.HasSave(), c.hasAllUsable, c.hasSave)
		}
	}
}
