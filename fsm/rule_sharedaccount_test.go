package fsm_test

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestTheRaiseKeepsMembersOnSharedAccounts(t *testing.T) {
	for _, c := range []struct {
		name, account string
		ana           fsm.Role // "" if she is not a user yet
		shared        bool
	}{
		{"a member without root", "adm", fsm.Member, true},
		{"a viewer without root", "adm", fsm.Viewer, false},
		{"nobody else without root", "adm", "", false},
		{"a member with root", "root", fsm.Member, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := foundedAs(t, fsm.Version19)
			l.ok(&fsm.SetAccounts{Rule: fsm.AccountOfPerson})
			l.ok(&fsm.Grant{Access: fsm.Access{ID: fsm.LocalTokenID("a"), Kind: fsm.AccessUser, User: c.account, Role: fsm.Admin, Secret: secretOf("own")}})
			if c.ana != "" {
				l.ok(&fsm.Grant{Access: fsm.Access{ID: "ana", Kind: fsm.AccessUser, User: "ana", Role: c.ana, Secret: secretOf("ana")}})
			}
			if closed := l.state.View().ClosedTo("ana"); len(closed) > 0 {
				t.Error("a machine is closed before the raise")
			}
			l.ok(&fsm.Raise{Version: fsm.Version20})
			l.ok(&fsm.Update{Node: machine("a", 2)}) // without an account
			v := l.state.View()
			if v.Accounts().Shared != c.shared || v.Node("a").Account != c.account {
				t.Errorf("shared is %v, and the account %q", v.Accounts().Shared, v.Node("a").Account)
			}
			if got, want := len(v.ClosedTo("ana")) > 0, !c.shared && c.account != "root"; got != want {
				t.Errorf("closed is %v, want %v", got, want)
			}
		})
	}
}

func TestWhoMayUseANodesAccount(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	l.ok(&fsm.SetAccounts{Rule: fsm.AccountOfPerson})
	if len(l.state.View().ClosedTo("ana")) == 0 {
		t.Error("a machine whose account is unknown is open")
	}
	l.ok(&fsm.Update{Node: fsm.Node{ID: "a", Name: "a", Account: "adm"}})
	l.ok(&fsm.Admit{Node: fsm.Node{ID: "b", Name: "b", Account: "ops", NoExec: true}, Access: "j"})
	l.ok(&fsm.SignIn{Name: "lee", Subject: "1"}) // a name from the identity provider proves nothing
	l.ok(&fsm.Admit{Node: fsm.Node{ID: "c", Name: "c", Account: "lee"}, Access: "j"})
	l.ok(&fsm.SetPerson{Name: "kim", Account: new("adm")})
	for user, open := range map[string]bool{"adm": true, "ops": true, "kim": true, "ana": false, "lee": false, "root": false} {
		if got := len(l.state.View().ClosedTo(user)) == 0; got != open {
			t.Errorf("open to %s is %v", user, got)
		}
	}
}
