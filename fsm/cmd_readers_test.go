package fsm_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

// readersLog exercises who may change readers and who is notified, and returns the log.
func readersLog(t *testing.T, version int) [][]byte {
	l := foundedAs(t, version)
	for _, a := range []fsm.Access{{User: "bob", Role: fsm.Member}, {User: "kim", Role: fsm.Member}, {User: "root", Role: fsm.Admin}} {
		a.ID = a.User
		a.Kind = fsm.AccessUser
		a.Secret = secretOf(a.User)
		l.ok(&fsm.Grant{Access: a})
		l.ok(subscribe(a.User, a.User, "p"))
	}
	l.submit(1)
	l.submit(1)
	l.ok(&fsm.SetSecret{Secret: fsm.SecretName{Project: "keys", Name: "A_KEY"}, Copies: []fsm.SealedCopy{{Node: "a", Data: []byte("sealed")}}})
	ana, bob := []string{"ana"}, []string{"bob"}
	for _, step := range []struct {
		by   string
		c    fsm.SetReaders
		want string
	}{
		{"bob", fsm.SetReaders{Project: "p"}, "state.project_shared"},
		{"bob", fsm.SetReaders{Project: "keys"}, "state.project_shared"},
		{"root", fsm.SetReaders{Project: "default", Admin: true}, "state.default_project_public"},
		{"ana", fsm.SetReaders{Project: "p", Add: bob}, "{true [ana bob] ana 1}"},
		{"bob", fsm.SetReaders{Project: "p", Public: true}, "state.readers_not_owner"},
		{"kim", fsm.SetReaders{Project: "p", Add: []string{"kim"}}, "state.readers_not_owner"},
		{"ana", fsm.SetReaders{Project: "p", Remove: ana}, "state.owner_stays_reader"},
		{"bob", fsm.SetReaders{Project: "new"}, "{true [bob] bob 2}"},
		{"root", fsm.SetReaders{Project: "p", Remove: ana, Admin: true}, "{true [bob]  1}"},
		{"ana", fsm.SetReaders{Project: "p", Public: true}, "state.readers_not_owner"},
		{"root", fsm.SetReaders{Project: "p", Public: true, Admin: true}, "{false []  1}"},
	} {
		r := l.apply(fsm.Entry{By: step.by, Command: &step.c})
		got := r.Message.Code()
		if !r.Refused() {
			p := l.state.View().Project(step.c.Project)
			got = fmt.Sprintf("{%v %v %s %d}", p.Private, p.Readers, p.Owner, p.Alias)
		}
		if got != step.want {
			t.Errorf("%s, %+v: %s, want %s", step.by, step.c, got, step.want)
		}
	}
	l.end(1, fsm.ClassCompleted)
	l.ok(&fsm.SetReaders{Project: "p", Add: bob})
	l.end(2, fsm.ClassCompleted)
	l.wantOutbox(t, "1-1 bob: ended 1 ended 2\n1-3 root: ended 1 ended 2\n")
	l.ok(&fsm.SetRole{User: "bob"})
	l.ok(&fsm.SetRole{User: "root", Role: fsm.Member})
	l.wantOutbox(t, "")
	return l.log
}

func TestReaders(t *testing.T) {
	readersLog(t, fsm.Version7)
	if err := fsm.Fit(&fsm.SetReaders{Project: "p"}, fsm.Version6); !errors.Is(err, fsm.ErrNotYet) {
		t.Errorf("a cluster whose machines could not hide anything: %v", err)
	}
}

func TestOldAuditLinesHidePrivateProjects(t *testing.T) {
	l := foundedLab(t)
	l.ok(&fsm.Submit{Spec: one("skunkworks")})
	for version := fsm.Oldest + 1; version <= fsm.Version7; version++ {
		l.ok(&fsm.Raise{Version: version})
	}
	l.ok(&fsm.SetReaders{Project: "skunkworks"})
	for user, want := range map[string]int{"ana": 2, "bob": 0} {
		named := 0
		for a := range restored(t, snapshot(t, l.state)).View().For(user).Audit(0) {
			named += strings.Count(a.Sentence.String(), "skunkworks")
		}
		if named != want {
			t.Errorf("%s reads the name %d times, want %d", user, named, want)
		}
	}
}
