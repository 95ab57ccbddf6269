package server

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestSignInLeadsToTheStartPage(t *testing.T) {
	l := newLab(t)
	leads := func(next, want string) {
		t.Helper()
		if got := postForm(l, "token="+tokenAna+"&next="+next).Header().Get("Location"); got != want {
			t.Errorf("signing in from %q leads to %q, want %q", next, got, want)
		}
	}
	l.submit("somebody else", fsm.Spec{Command: []string{"true"}})
	leads("/", "/")
	l.submit("ana", fsm.Spec{Command: []string{"true"}})
	leads("/", "/home")
	leads("", "/home")
	leads("/runs/1", "/runs/1")

	page := postForm(l, "token=wrong").Body.String()
	if form, alert := strings.Index(page, `action="/login"`), strings.Index(page, `role="alert"`); alert < form {
		t.Errorf("the reason is not inside the form: %s", page)
	}
}
