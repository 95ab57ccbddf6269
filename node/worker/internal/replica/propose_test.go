//go:build full

package replica

import (
	"strings"
	"testing"

	consensus "github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm"
)

func TestOnlyFaultsOfTheEntryArePermanent(t *testing.T) {
	finish := fsm.Entry{Command: &fsm.Finish{}}
	for _, err := range []error{consensus.ErrNoLeader, consensus.ErrBusy, consensus.ErrUnknown, consensus.ErrNoRoom} {
		if permanent(finish, err) {
			t.Errorf("%v is permanent", err)
		}
	}
	huge := fsm.Entry{Command: &fsm.Finish{Results: &fsm.Results{Tail: strings.Repeat("a", fsm.MaxEntry)}}}
	if !permanent(huge, consensus.ErrNotApplied) {
		t.Error("an entry that cannot be encoded would be proposed for ever")
	}
}
