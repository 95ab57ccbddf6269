package fsm_test

import (
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestKeyIdentifiesTheRequest(t *testing.T) {
	entry := func(request string, priority fsm.Priority) fsm.Entry {
		s := sweep(1)
		s.Priority = priority
		return fsm.Entry{By: "ana", Key: "k", Request: []byte(request), Command: &fsm.Submit{Spec: s}}
	}
	l := foundedAs(t, fsm.Version19)
	first := grouped("ana", "k", sweep(1))
	first.Request = []byte("a")
	want := l.group(first)[0].Experiments
	l.state = restored(t, snapshot(t, l.state))
	for _, c := range []struct {
		entry   fsm.Entry
		repeats bool
	}{
		{entry("a", fsm.High), true}, {entry("b", fsm.Normal), true}, {entry("b", fsm.High), false}, {entry("", fsm.High), false},
	} {
		if r := l.apply(c.entry); slices.Equal(r.Experiments, want) != c.repeats || r.Refused() == c.repeats {
			t.Errorf("request %q: got %+v, want a repeat: %v", c.entry.Request, r, c.repeats)
		}
	}

	old := foundedAs(t, fsm.Version18)
	old.apply(entry("a", fsm.Normal))
	if r := old.apply(entry("a", fsm.High)); r.Code != fsm.Conflict {
		t.Errorf("version 18 answers %+v, unlike its own replicas", r)
	}
}
