package fsm_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

// A secret has copies only for members, a late copy never mixes with a new value, and a user's
// secrets are deleted with the user.
func TestSecrets(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	l.ok(&fsm.Admit{Node: machine("b", 0), Access: "j"})
	l.ok(&fsm.Grant{Access: fsm.Access{ID: "t1", Kind: fsm.AccessUser, User: "ana", Role: fsm.Member, Secret: secretOf("t1")}})
	own, shared := fsm.SecretName{User: "ana", Name: "KEY"}, fsm.SecretName{Project: "p", Name: "KEY"}
	copies := func(nodes ...string) (all []fsm.SealedCopy) {
		for _, n := range nodes {
			all = append(all, fsm.SealedCopy{Node: n, Data: []byte("sealed for " + n)})
		}
		return all
	}
	nodes := func(n fsm.SecretName) (all string) {
		for _, c := range l.state.View().Secret(n).Copies {
			all += c.Node
		}
		return all
	}
	for _, bad := range []fsm.SecretName{{Name: "KEY"}, {User: "ana", Project: "p", Name: "KEY"}, {User: "ana"}} {
		if r := l.do(&fsm.SetSecret{Secret: bad, Copies: copies("a")}); r.Code != fsm.Invalid {
			t.Errorf("%+v: %+v", bad, r)
		}
	}
	if r := l.do(&fsm.SetSecret{Secret: own, Copies: copies("stranger")}); r.Code != fsm.Conflict {
		t.Errorf("sealed for a stranger: %+v", r)
	}
	l.ok(&fsm.SetSecret{Secret: shared, Copies: copies("b", "a")})
	l.ok(&fsm.SetSecret{Secret: own, Copies: copies("a")})
	first := l.state.View().Secret(own).Index
	l.ok(&fsm.SetSecret{Secret: own, Copies: copies("a")})
	if r := l.do(&fsm.ShareSecret{Secret: own, Index: first, Copies: copies("b")}); r.Code != fsm.Conflict || nodes(own) != "a" {
		t.Errorf("a copy of the old value: %+v, %s", r, nodes(own))
	}
	l.ok(&fsm.ShareSecret{Secret: own, Index: l.state.View().Secret(own).Index, Copies: copies("b")})
	if nodes(own) != "ab" || nodes(shared) != "ab" {
		t.Errorf("copies for %s and %s", nodes(own), nodes(shared))
	}
	l.ok(&fsm.Remove{Node: "b", Off: true})
	if nodes(own) != "a" || nodes(shared) != "a" {
		t.Errorf("after b was removed: copies for %s and %s", nodes(own), nodes(shared))
	}
	l.ok(&fsm.SetRole{User: "ana", Role: fsm.Viewer})
	if l.state.View().Secret(own) == nil {
		t.Error("another role takes secrets away")
	}
	l.ok(&fsm.SetRole{User: "ana"})
	if v := l.state.View(); v.Secret(own) != nil || v.Secret(shared) == nil {
		t.Error("who is removed keeps secrets for the next one of that name, or a project loses its own")
	}
	l.ok(&fsm.RemoveSecret{Secret: shared})
	if r := l.do(&fsm.RemoveSecret{Secret: shared}); r.Code != fsm.NotFound {
		t.Errorf("removed twice: %+v", r)
	}
	if err := fsm.Fit(&fsm.SetSecret{}, 4); !errors.Is(err, fsm.ErrNotYet) {
		t.Errorf("a cluster with older machines: %v", err)
	}
}

func TestRetiredSecretsAreBoundedAndFollowMachines(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	l.ok(&fsm.Admit{Node: machine("b", 0), Access: "j"})
	name := fsm.SecretName{User: "ana", Name: "KEY"}
	for range 410 {
		l.ok(&fsm.SetSecret{Secret: name, Copies: []fsm.SealedCopy{{Node: "a", Data: []byte("x")}}})
	}
	last := l.state.View().Secret(name)
	l.ok(&fsm.RemoveSecret{Secret: name})
	kept := slices.Collect(l.state.View().SealedValues())
	if len(kept) != 400 || kept[399].ValueID() != last.ValueID() {
		t.Fatalf("%d values are kept, want the last 400", len(kept))
	}
	if current := slices.Collect(l.state.View().Secrets()); len(current) > 0 {
		t.Errorf("runs would receive %+v", current[0])
	}
	retired := kept[399].SecretName
	l.ok(&fsm.ShareSecret{Secret: retired, Index: last.Index, Copies: []fsm.SealedCopy{{Node: "b", Data: []byte("y")}}})
	if !l.state.View().Secret(retired).SealedFor("b") {
		t.Error("a new machine gets no copy")
	}
	l.ok(&fsm.Remove{Node: "b", Off: true})
	if l.state.View().Secret(retired).SealedFor("b") {
		t.Error("a removed machine keeps its copy")
	}
}
