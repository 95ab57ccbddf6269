package server

import (
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// signingNode adds a machine that can sign tokens for its attempts.
func signingNode(t *testing.T, l *lab, name string) *mesh.Identity {
	t.Helper()
	key, _, err := mesh.LoadOrCreateIdentity(filepath.Join(t.TempDir(), "key"))
	if err != nil {
		t.Fatal(err)
	}
	l.apply(&fsm.Grant{Access: fsm.Access{ID: "join-" + name, Kind: fsm.AccessJoin, Uses: 1, Secret: []byte("0123456789abcdef" + name)}})
	l.apply(&fsm.Admit{Node: fsm.Node{ID: key.ID(), Name: name, CPUSlots: 9}, Access: "join-" + name})
	return key
}

func attemptToken(t *testing.T, node *mesh.Identity, attempt fsm.Token) string {
	t.Helper()
	token, err := signin.NewAttemptToken(node, attempt)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// Until it exits, an experiment's program can submit, read and cancel as the user who submitted it.
func TestExperimentsActForTheirPerson(t *testing.T) {
	l := newLab(t)
	gpu3, gpu4 := signingNode(t, l, "gpu3"), signingNode(t, l, "gpu4")
	parent := l.submit("ana", fsm.Spec{Project: "cats"})
	attempt := l.apply(&fsm.Assign{Experiment: parent, Node: gpu3.ID()}).Token
	l.apply(&fsm.Start{Token: attempt, Node: gpu3.ID(), BootID: "boot1"})
	token := attemptToken(t, gpu3, attempt)

	if me := decoded[api.Me](t, l.ask("GET", "/api/me", token, "")); me.User != "ana" || me.Role != fsm.Member || me.Experiment != parent {
		t.Errorf("it is taken for %+v", me)
	}
	added := decoded[api.Added](t, l.ask("POST", "/api/queue/add", token, `{"command":["true"],"device":"cpu"}`))
	if len(added.Experiments) != 1 {
		t.Fatalf("it submits %+v", added)
	}
	child := uint64(added.Experiments[0].ID)
	if e := l.state.View().Experiment(child); e.User != "ana" {
		t.Errorf("its experiment belongs to %s", e.User)
	}
	bobs := l.submit("bob", fsm.Spec{Project: "cats"})
	for id, want := range map[uint64]int{child: 200, bobs: 403} {
		if w := l.ask("POST", "/api/queue/bulk", token, `{"action":"cancel","ids":[`+strconv.FormatUint(id, 10)+`]}`); w.Code != want {
			t.Errorf("it cancels experiment %d: %d %s", id, w.Code, w.Body)
		}
	}
	if line := decoded[api.Audit](t, l.ask("GET", "/api/audit?user=ana&limit=1", tokenAdmin, "")).Entries[0]; line.By != "ana" || line.Experiment != parent || line.What != "cancel" {
		t.Errorf("the audit says %+v", line)
	}

	for name, bad := range map[string]string{
		"signed by another machine": attemptToken(t, gpu4, attempt),
		"another attempt's":         attemptToken(t, gpu3, fsm.Token{RecoveryEpoch: attempt.RecoveryEpoch, Index: attempt.Index - 1}),
		"for another attempt":       strings.Replace(token, attempt.String(), attempt.String()+"0", 1),
		"cut":                       token[:len(token)-2],
		"not signed":                api.AttemptTokenPrefix + attempt.String(),
	} {
		if w := l.ask("GET", "/api/me", bad, ""); w.Code != http.StatusUnauthorized {
			t.Errorf("a token %s: %d %s", name, w.Code, w.Body)
		}
	}
	if w := l.ask("GET", "/api/me", "", "", "Cookie: cvlab_session="+token); w.Code != http.StatusUnauthorized {
		t.Errorf("it works as a cookie: %d", w.Code)
	}
	if w := l.ask("POST", "/login", "", `{"token":"`+token+`"}`); w.Code != http.StatusUnauthorized {
		t.Errorf("it signs a browser in: %d", w.Code)
	}

	l.apply(&fsm.Finish{Token: attempt, Node: gpu3.ID(), Class: fsm.ClassCompleted, ExitCode: new(int)})
	for range 20 { // retries by leftover processes cause no lockout
		if w := l.ask("GET", "/api/me", token, ""); w.Code != http.StatusUnauthorized || !strings.Contains(w.Body.String(), "this token expired when attempt") {
			t.Fatalf("after the end: %d %s", w.Code, w.Body)
		}
	}
}

// An experiment has its owner's current permissions, but never more than a member's.
func TestExperimentsMayDoNoMoreThanTheirPerson(t *testing.T) {
	l := newLab(t)
	gpu3 := signingNode(t, l, "gpu3")
	tokens := map[string]string{}
	for _, user := range []string{"root", "ana", "vera", "nobody"} {
		attempt := l.apply(&fsm.Assign{Experiment: l.submit(user, fsm.Spec{Project: "cats"}), Node: gpu3.ID()}).Token
		tokens[user] = attemptToken(t, gpu3, attempt)
	}
	may := func(user string) fsm.Role {
		w := l.ask("GET", "/api/me", tokens[user], "")
		if w.Code != http.StatusOK {
			return ""
		}
		return decoded[api.Me](t, w).Role
	}
	want := func(user string, role fsm.Role) {
		t.Helper()
		if got := may(user); got != role {
			t.Errorf("%s's experiment may do what a %q may, want %q", user, got, role)
		}
	}
	want("root", fsm.Member)
	want("ana", fsm.Member)
	want("vera", fsm.Viewer)
	want("nobody", "")
	l.apply(&fsm.SetRole{User: "ana", Role: fsm.Viewer})
	want("ana", fsm.Viewer)
	l.apply(&fsm.SetRole{User: "ana"})
	want("ana", "")

	// Not even an administrator's experiment may manage tokens, users, machines or browser
	// sessions.
	digest := l.state.View().Digest()
	for _, d := range doors(t, l) {
		if d.row == nil || (!d.row.personal && d.row.role != fsm.Admin) {
			continue
		}
		if w := l.ask(d.method, d.path, tokens["root"], ""); w.Code != http.StatusForbidden {
			t.Errorf("%s %s: %d, want 403", d.method, d.path, w.Code)
		}
	}
	if l.state.View().Digest() != digest {
		t.Error("an experiment has changed what only people may")
	}
}

// A program's request may arrive before its attempt is replicated, and a node without a leader does
// not know the newest attempts.
func TestAttemptThatThisNodeDoesNotKnowYet(t *testing.T) {
	l := newLab(t)
	gpu3 := signingNode(t, l, "gpu3")
	id := l.submit("ana", fsm.Spec{Project: "cats"})
	next := fsm.Token{RecoveryEpoch: 1, Index: l.state.Index() + 1}
	var asking sync.WaitGroup
	var code int
	asking.Go(func() { code = l.ask("GET", "/api/me", attemptToken(t, gpu3, next), "").Code })
	if got := l.apply(&fsm.Assign{Experiment: id, Node: gpu3.ID()}).Token; got != next {
		t.Fatalf("the attempt is %s, want %s", got, next)
	}
	if asking.Wait(); code != http.StatusOK {
		t.Errorf("asked before its node had heard of it: %d", code)
	}
	l.SetFreshness(cluster.Stale)
	next.RecoveryEpoch++
	if w := l.ask("GET", "/api/me", attemptToken(t, gpu3, next), ""); w.Code != http.StatusServiceUnavailable {
		t.Errorf("without a leader, an attempt that is not known: %d %s", w.Code, w.Body)
	}
}
