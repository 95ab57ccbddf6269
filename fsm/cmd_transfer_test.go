package fsm_test

import (
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

func (l *lab) addUser(name string) {
	l.t.Helper()
	l.ok(&fsm.Grant{Access: fsm.Access{ID: name, Kind: fsm.AccessUser, User: name, Role: fsm.Member, Secret: secretOf(name)}})
}

func TestTransferAfterRemoval(t *testing.T) {
	l := treeLab(t)
	l.addUser("bob")
	l.as("bob", &fsm.AddDataset{Name: "pets", Node: "b", Path: "/other", Tree: fsm.TreeInfo{ID: "bobs", Kind: fsm.TreeDataset, Owner: "bob", Lineage: "pets", Path: "/other"}}, "")
	l.ok(&fsm.SetReaders{Project: "thesis"})
	l.ok(&fsm.SetRole{User: "ana"})
	if o := l.state.View().OwnedBy("ana"); !slices.Equal(o.Private, []string{"thesis"}) || len(o.Datasets) != 1 {
		t.Fatalf("a removed user owns %+v", o)
	}
	for _, to := range []string{"", "nobody", "ana"} {
		if r := l.do(&fsm.Transfer{From: "ana", To: to}); !r.Refused() {
			t.Errorf("transferred to %q", to)
		}
	}
	l.ok(&fsm.Transfer{From: "ana", To: "bob"})
	v := restored(t, snapshot(t, l.state)).View()
	if p := v.Project("thesis"); p.Owner != "bob" || !slices.Contains(p.Readers, "bob") {
		t.Errorf("the project is %+v", p)
	}
	// The recipient's own dataset keeps its name, and the old name still finds the other one.
	if d, _ := v.FindDataset("bob", "ana/pets"); d == nil || d.String() != "bob/pets-2" || v.Tree("v1").User() != "bob" || v.Tree("v1").Owner != "ana" {
		t.Errorf("the dataset is %+v", d)
	}
	if o := v.OwnedBy("ana"); len(o.Private)+len(o.Datasets) > 0 {
		t.Errorf("the user still owns %+v", o)
	}
}

func TestStorageProblemsAreReportedOnce(t *testing.T) {
	l := treeLab(t)
	l.ok(&fsm.Subscribe{Subscription: fsm.Subscription{ID: "s", User: "ana", URL: "https://hooks.example/a", Machines: true}})
	report := func(problem fsm.StorageProblem, detail string, want int) {
		t.Helper()
		l.ok(&fsm.ReportStorage{Node: "b", Problem: problem, Detail: message.Plain(detail)})
		events := 0
		for n := range l.state.View().Notifications() {
			events += len(n.Happened)
		}
		if events != want {
			t.Fatalf("after %s %q: %d events, want %d", problem, detail, events, want)
		}
	}
	report(fsm.StorageShort, "1 GiB free", 1)
	report(fsm.StorageShort, "0 GiB free", 1)
	l.ok(&fsm.Update{Node: machine("b", 3)}) // a restart
	report(fsm.StorageShort, "0 GiB free", 1)
	report(fsm.StorageUnreplicated, "2 runs", 2)
	report(fsm.StorageShort, "", 2)
	report(fsm.StorageShort, "1 GiB free", 3)
}
