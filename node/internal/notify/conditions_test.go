package notify

import (
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

func TestNewConditionIsNotified(t *testing.T) {
	list := api.Conditions{
		{Type: api.ConditionRequeued, Message: "Requeued"},
		api.NewCondition("new", api.SeverityWarning, message.New("state.held_by", "user", "ana"), message.Plain("cvlab release 7")),
	}
	got := writer{language: message.Korean}.conditions(list)
	if want := []string{"보류한 사람: ana", "cvlab release 7"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
