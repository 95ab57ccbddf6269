package cluster

import (
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/fsm"
)

// All machines of a cluster come from one image and request the name ubuntu. One is off, and its
// address was assigned to another.
func TestAnotherMachineOnTheAddressIsNotTheOldOne(t *testing.T) {
	s := fsm.New()
	index := uint64(0)
	do := func(c fsm.Command) {
		t.Helper()
		index++
		data, err := fsm.Encode(fsm.Entry{By: "test", At: time.Date(2026, 3, 1, 12, int(index), 0, 0, time.UTC), Command: c})
		if err != nil {
			t.Fatal(err)
		}
		if r, err := s.Apply(index, data); err != nil || r.Refused() {
			t.Fatalf("%s: %v, %v", c.Kind(), r.Message, err)
		}
	}
	node := func(id, mark string) fsm.Node {
		return fsm.Node{ID: id, Name: "ubuntu", Mesh: "10.0.0.5:8001", Marks: mesh.ReadMarks(mark).Digests()}
	}
	founder := node("old", "machine 1")
	founder.Marks = nil // there is no state version yet
	do(&fsm.Found{Cluster: "c", Name: "lab", Node: founder, Version: fsm.Newest})
	do(&fsm.Update{Node: node("old", "machine 1")})
	do(&fsm.Grant{Access: fsm.Access{ID: "join", Kind: fsm.AccessJoin, Secret: []byte("sixteen bytes ok"), Uses: 2}})
	do(&fsm.Admit{Node: node("other", "machine 2"), Access: "join"})
	v := s.View()
	if n := ReinstalledAs(v, v.Node("old")); n != nil {
		t.Errorf("%s is taken for the new self of another machine", n.ID)
	}
	fresh := node("new", "machine 1")
	fresh.Marks = nil
	do(&fsm.Admit{Node: fresh, Access: "join"})
	v = s.View()
	if n := ReinstalledAs(v, v.Node("old")); n != nil {
		t.Errorf("%s is taken for the new self before it has said what machine it is", n.ID)
	}
	do(&fsm.Update{Node: node("new", "machine 1")})
	v = s.View()
	if n := ReinstalledAs(v, v.Node("old")); n == nil || n.ID != "new" {
		t.Errorf("the new self of a wiped machine is %+v", n)
	}
}
