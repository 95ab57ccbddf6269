package membership

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func bind(t *testing.T, addr string) *Gossip {
	t.Helper()
	g, err := BindGossip(addr, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	g.Clocks = NewClocks(time.Now)
	return g
}

// open starts gossip without probes and full state exchanges, which would later repair anything
// missed at startup.
func open(t *testing.T, g *Gossip, node string) {
	t.Helper()
	g.Self = node
	err := g.Open(GossipOptions{
		Node: node, Address: g.Bound.String(), Removed: func(string) bool { return false },
		Cluster: ClusterFile{ID: "lab", GossipKeys: [][]byte{make([]byte, 32)}},
		Tuning:  GossipTuning{Probe: time.Hour, Interval: 2 * time.Millisecond, PushPull: time.Hour, ForgetDead: time.Hour},
	})
	if err != nil {
		t.Fatal(err)
	}
}

func waitSeen(t *testing.T, g *Gossip, node string, alive bool) {
	t.Helper()
	for limit := time.After(10 * time.Second); ; {
		news := g.News()
		if m, known := g.Member(node); known && m.Alive == alive {
			return
		}
		select {
		case <-news:
		case <-limit:
			t.Fatalf("%s does not see %s as alive=%t", g.Self, node, alive)
		}
	}
}

// waitForData returns when a connection to the port has unread data.
func waitForData(t *testing.T, port int) {
	t.Helper()
	unread := regexp.MustCompile(fmt.Sprintf(`: 0100007F:%04X \S+ 01 \w{8}:0*[1-9A-F]`, port))
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	err := processes.Until(ctx, "a connection", func() (bool, error) {
		sockets, err := os.ReadFile("/proc/net/tcp")
		return unread.Match(sockets), err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// A node binds its port long before it starts gossip. A member that contacts it meanwhile claims
// that it has left, and the node must refute that.
func TestANodeThatIsLookedForWhileItStartsIsSeenAlive(t *testing.T) {
	needs.Slow(t)
	stays := bind(t, "127.0.0.1:0")
	open(t, stays, "stays")
	t.Cleanup(func() { _ = stays.Close() })
	addr := "127.0.0.1:0"
	for range 150 { // the bug is a race, so one start may miss it
		restarts := bind(t, addr)
		addr = restarts.Bound.String()
		var join errgroup.Group
		join.Go(func() error { return stays.Join(Peer{ID: "restarts", Gossip: addr}) })
		waitForData(t, restarts.transport.port())
		open(t, restarts, "restarts")
		if err := join.Wait(); err != nil {
			t.Fatal(err)
		}
		waitSeen(t, stays, "restarts", true)
		waitSeen(t, restarts, "stays", true) // a leave is announced only to known members
		if err := restarts.Close(); err != nil {
			t.Fatal(err)
		}
		waitSeen(t, stays, "restarts", false)
	}
}
