package message_test

import (
	"testing"

	"github.com/deveronica/cvlab/fsm/message"
)

func TestCausesMatchExactCodes(t *testing.T) {
	causes := message.Causes[int]{"resume.held_back": 1}
	heldBack := message.New("resume.held_back", "attempt", 2)
	for m, want := range map[message.Message]int{
		heldBack:                                           1,
		message.Decode(heldBack.Encode()):                  1,
		message.New("resume.held_back_damaged"):            0,
		message.Plain("resume.held_back"):                  0,
		message.All([]message.Message{heldBack, heldBack}): 0,
		{}: 0,
	} {
		if got := causes.Of(m); got != want {
			t.Errorf("the cause of %s is %d, want %d", m.Encode(), got, want)
		}
	}
}
