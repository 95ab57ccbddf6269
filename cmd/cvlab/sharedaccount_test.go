//go:build full

package main

import (
	"strings"
	"testing"
)

func TestInviteAsksBeforeMembersShareAnAccount(t *testing.T) {
	if !isolated(t) {
		return
	}
	s := newSharedMachine(t, "ana", "lab")
	ana := s.people["ana"]
	s.up(s.people["lab"])
	admin := newPerson(t, "CVLAB_DATA_DIR="+s.Dir)
	admin.must("cluster", "accounts", "--allow-shared=false")
	submit := say("run --no-code --device cpu --follow -- id -un")
	wantRefusal := func() {
		t.Helper()
		if _, errs, code := ana.cvlab(submit...); code == 0 || !strings.Contains(errs, "--allow-shared") {
			t.Fatalf("ana's submission: exit code %d, %s", code, errs)
		}
	}
	wantRefusal()
	if out, _, _ := admin.cvlab("doctor"); !strings.Contains(out, "other users cannot run there") {
		t.Errorf("doctor says:\n%s", out)
	}
	if out, errs, code := admin.cvlab("user", "invite", "bob"); code != 0 || !strings.Contains(out, "/login?code=") || !strings.Contains(errs, "--allow-shared") {
		t.Errorf("in a script: exit code %d, %s%s", code, out, errs)
	}
	invite := func(user, answer string) (asked bool) {
		t.Helper()
		shown, code := admin.converse(func() string { asked = true; return answer }, "user", "invite", user)
		if code != 0 || !strings.Contains(shown, "/login?code=") {
			t.Errorf("on a terminal: exit code %d, %s", code, shown)
		}
		return asked
	}
	invite("cy", "")
	wantRefusal()
	if !invite("dee", "y") || invite("eve", "") {
		t.Error("it must ask until the answer is yes, and no longer")
	}
	if out := ana.must(submit...); !strings.Contains(out, "lab\n") {
		t.Errorf("ana's run says %q", out)
	}
}
