package membership

import (
	"encoding/json"
	"log/slog"
	"net"
	"testing"

	"github.com/hashicorp/memberlist"
)

func TestPacketsGoWhereANodeIsNow(t *testing.T) {
	g := &Gossip{members: map[string]SeenNode{}, changed: make(chan struct{}), moved: map[string]string{}, MovesChanged: make(chan struct{}, 1), log: slog.New(slog.DiscardHandler), Duplicates: newDuplicateAlarms()}
	hear := func(mesh, gossip string) {
		text, err := json.Marshal(Description{Mesh: mesh, Gossip: gossip})
		if err != nil {
			t.Fatal(err)
		}
		// memberlist retains the first address.
		g.note(&memberlist.Node{Name: "n2", Addr: net.IPv4(10, 0, 0, 2), Port: 8002, Meta: text}, true)
	}
	to := func(addr string) string { return g.whereNow(memberlist.Address{Name: "n2", Addr: addr}).Addr }
	hear("10.0.0.2:8001", "10.0.0.2:8002")
	if len(g.MovedTo()) != 0 {
		t.Error("a node that was never heard of before has moved")
	}
	hear("10.0.0.33:8001", "10.0.0.33:8002")
	if got := to("10.0.0.2:8002"); got != "10.0.0.33:8002" {
		t.Errorf("packets for the old address go to %s", got)
	}
	if got := to("10.0.0.7:8002"); got != "10.0.0.7:8002" {
		t.Errorf("packets for an address that somebody has named go to %s", got)
	}
	if moved := g.MovedTo(); moved["n2"] != "10.0.0.33" {
		t.Errorf("moved: %v", moved)
	}
	// The node has restarted, so memberlist must discover that the address it has on record is
	// dead.
	g.dispute("n2")
	if got := to("10.0.0.2:8002"); got != "10.0.0.2:8002" {
		t.Errorf("while the address is disputed, packets go to %s", got)
	}
	hear("10.0.0.33:8001", "10.0.0.33:8002")
	if got := to("10.0.0.2:8002"); got != "10.0.0.33:8002" {
		t.Errorf("after it was heard again, packets go to %s", got)
	}
	hear("10.0.0.33:8001", "") // an older binary
	if got := to("10.0.0.2:8002"); got != "10.0.0.2:8002" {
		t.Errorf("packets for an older program go to %s", got)
	}
}
