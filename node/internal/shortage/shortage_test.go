package shortage

import (
	"context"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

func TestExplain(t *testing.T) {
	at := func(minute int) time.Time { return time.Unix(int64(60*minute), 0) }
	ana := Culprit{Token: fsm.Token{Index: 1}, Experiment: 1, User: "ana"}
	bob := Culprit{Token: fsm.Token{Index: 2}, Experiment: 2, User: "bob"}
	victim := fsm.Token{Index: 3}
	var l Log
	l.record(Shortage{Kind: Shm, Culprit: ana}, at(10))
	l.record(Shortage{Kind: Shm, Culprit: bob}, at(11))
	l.record(Shortage{Kind: Shm}, at(12))
	polls := 0
	l.OnFailure(func(context.Context) { polls++ })
	cases := map[string]struct {
		kind           Kind
		token          fsm.Token
		started, ended int
		found          bool
		want           Culprit
	}{
		"the latest known culprit": {Shm, victim, 0, 12, true, bob},
		"its own fault":            {Shm, ana.Token, 0, 12, true, ana},
		"the culprits had left":    {Shm, victim, 12, 13, true, Culprit{}},
		"another resource":         {Memory, victim, 0, 12, false, Culprit{}},
		"long before":              {Shm, victim, 0, 5, false, Culprit{}},
		"long after":               {Shm, victim, 0, 20, false, Culprit{}},
	}
	for name, c := range cases {
		if s, found := l.Explain(t.Context(), c.kind, c.token, at(c.started), at(c.ended)); found != c.found || s.Culprit != c.want {
			t.Errorf("%s: got %+v, %t", name, s, found)
		}
	}
	if polls != len(cases) {
		t.Errorf("the guard was polled %d times", polls)
	}
}

func TestReasonSurvivesTheExitRecord(t *testing.T) {
	want := Shortage{Kind: Memory, Bytes: 5 << 29, Share: 512 << 20}.ForCulprit()
	class, why, ok := ParseReason(message.Decode(Reason(fsm.ClassHostOOM, want).Encode()))
	if !ok || class != fsm.ClassHostOOM || why != want {
		t.Errorf("got %q, %q, %t", class, why, ok)
	}
	if _, _, ok := ParseReason(want); ok {
		t.Error("an ordinary message is taken for a reason")
	}
}
