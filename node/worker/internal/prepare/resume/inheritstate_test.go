//go:build full

package resume

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

func TestOnlyStatesOlderThanResumingInPlaceArePartial(t *testing.T) {
	lost := message.New("resume.files_lost", "attempt", 1, "node", "gpu1")
	for _, c := range []struct {
		name    string
		attempt fsm.Attempt
		want    bool
	}{
		{"no reason", fsm.Attempt{}, true},
		{"no checkpoint", fsm.Attempt{Anew: message.New("job.no_checkpoint_published")}, true},
		{"unusable checkpoints", fsm.Attempt{Anew: message.New("job.checkpoints_unusable")}, true},
		{"inherited files", fsm.Attempt{Restored: &fsm.Restored{}}, false},
		{"no files", fsm.Attempt{Anew: message.New("resume.no_files")}, false},
		{"lost files", fsm.Attempt{Anew: lost}, false},
		{"several reasons", fsm.Attempt{Anew: message.All([]message.Message{lost, lost})}, false},
	} {
		s := restoredState{attempt: &c.attempt, dir: t.TempDir()}
		if got := s.partial(); got != c.want {
			t.Errorf("%s: partial is %v, want %v", c.name, got, c.want)
		}
	}
}
