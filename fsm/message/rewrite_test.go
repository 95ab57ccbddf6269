package message_test

import (
	"testing"

	"github.com/deveronica/cvlab/fsm/message"
)

func TestRewrite(t *testing.T) {
	long := message.New("plan.fault_saying", "experiments", 3, "message", `a "quote" <here>`)
	around := func(m message.Message) message.Message {
		return message.All([]message.Message{message.Plain(string(long.AppendJSON(nil))), m, message.New("plan.node_lacks", "reason", m), m})
	}
	got := around(long).Rewrite(func(m message.Message) message.Message {
		if m.Text("message") != "" {
			return m.Recode("plan.fault", "experiments")
		}
		return m
	})
	if want := around(message.New("plan.fault", "experiments", 3)); got != want {
		t.Errorf("got %s, want %s", got.Encode(), want.Encode())
	}
}
