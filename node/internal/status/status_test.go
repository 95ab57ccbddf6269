package status

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/internal/health"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/node/internal/peer/peertest"
	"github.com/deveronica/cvlab/node/worker"
)

func TestMain(m *testing.M) { os.Exit(leaks.Verify(m.Run())) }

// kept is a worker that has some orphans.
type kept struct {
	strays []worker.Orphan
	killed []string
}

func (k *kept) KillOrphan(_ context.Context, token fsm.Token, by string) error {
	for _, s := range k.strays {
		if s.Token == token {
			k.killed = append(k.killed, token.String()+" by "+by)
			return nil
		}
	}
	return worker.ErrNoOrphan
}

func TestStrayIsKilledOnItsNode(t *testing.T) {
	peertest.Run(t, func(t *testing.T, m *peertest.Lab) {
		token := fsm.Token{RecoveryEpoch: 1, Index: 42}
		onA, onB := peertest.NewMember(fixture.NewReplica(t), fixture.NodeA, fixture.NodeA), peertest.NewMember(fixture.NewReplica(t), fixture.NodeB, fixture.NodeA)
		k := &kept{strays: []worker.Orphan{{Token: token}}}
		m.Serve(fixture.NodeA, (&Machines{Member: onA, Worker: k}).Mount)
		asked := &Machines{Member: onB, Peers: m.Client(fixture.NodeB), Logger: fixture.Quiet()}
		for range 2 { // a peer, then the node itself
			if err := asked.KillOrphan(t.Context(), fixture.NodeA, fsm.Token{RecoveryEpoch: 1, Index: 43}, "ana"); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("another token: %v", err)
			}
			if err := asked.KillOrphan(t.Context(), fixture.NodeA, token, "ana"); err != nil {
				t.Error(err)
			}
			asked = &Machines{Member: onA, Peers: m.Client(fixture.NodeA), Worker: k, Logger: fixture.Quiet()}
		}
		if !cmp.Equal(k.killed, []string{"1-42 by ana", "1-42 by ana"}) {
			t.Errorf("killed %v", k.killed)
		}
		if err := asked.KillOrphan(t.Context(), fixture.NodeC, token, "ana"); err == nil || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a node that does not answer: %v", err)
		}
	})
}

func TestOutlook(t *testing.T) {
	list := func(n int) []string { return strings.Fields("a b c d e f g")[:n] }
	for _, c := range []struct {
		voters, alive, nodes int
		want                 string
	}{
		{0, 0, 0, "the cluster has no voters yet"},
		{1, 1, 1, "add two more"},
		{1, 1, 2, "a is the only voter"},
		{1, 0, 2, "quorum lost: 0 of 1 voters are online (none)"},
		{3, 3, 3, "tolerates the failure of any one machine"},
		{3, 2, 3, "one more failure loses quorum, which blocks changes"},
		{3, 1, 3, "quorum lost: 1 of 3 voters are online (a); changes are blocked until 2 are online"},
		{5, 5, 7, "tolerates the failure of any 2 machines"},
		{5, 4, 7, "tolerates the failure of any one machine"},
		{5, 3, 7, "one more failure loses quorum"},
		{5, 2, 7, "quorum lost: 2 of 5 voters are online (a, b); changes are blocked until 3 are online"},
		{7, 7, 9, "tolerates the failure of any 3 machines"},
	} {
		if got := outlook(list(c.voters), list(c.alive), c.nodes).String(); !strings.Contains(got, c.want) {
			t.Errorf("%d of %d voters, %d nodes: %q, want %q", c.alive, c.voters, c.nodes, got, c.want)
		}
	}
}

func TestQuestionsGoToTheLeader(t *testing.T) {
	peertest.Run(t, func(t *testing.T, m *peertest.Lab) {
		f := fixture.NewReplica(t)
		id := f.Must(&fsm.Submit{Spec: fsm.Spec{Project: "p", Command: []string{"x"}, Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 1}}}).Experiments[0]
		payload, err := health.Report{GPUs: []health.GPUReport{{Index: 0}, {Index: 1}}}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		leader := peertest.NewMember(f, fixture.NodeA, fixture.NodeA)
		// Only the leader has received this report.
		leader.Heard = []membership.Health{{Node: fixture.NodeA, Payload: payload}}
		m.Serve(fixture.NodeA, (&Machines{Member: leader}).Mount)
		member := peertest.NewMember(f, fixture.NodeB, fixture.NodeA)
		asked := &Machines{Member: member, Peers: m.Client(fixture.NodeB), Logger: fixture.Quiet()}
		own := &Machines{Member: leader, Logger: fixture.Quiet()}
		if devices, _ := asked.Devices(t.Context()); len(devices) != 2 || devices[0].State != "active" {
			t.Errorf("devices %+v", devices)
		}
		if got, want := asked.Reasons(t.Context(), []uint64{id}), own.localReasons([]uint64{id}); got[id].IsZero() || cmp.Diff(want, got) != "" {
			t.Errorf("reasons %v, the leader says %v", got, want)
		}
		if got, err := asked.Why(t.Context(), id); err != nil || cmp.Diff(own.localWhy(id), got) != "" || got.Status != fsm.Pending || len(got.Nodes) != 2 {
			t.Errorf("%v, %s", err, cmp.Diff(own.localWhy(id), got))
		}
		if asked.Reasons(t.Context(), nil) != nil {
			t.Error("asked for nothing, got something")
		}
		member.Elect("")
		if got := asked.Reasons(t.Context(), []uint64{id}); got[id] != noLeader() {
			t.Errorf("without a leader: %v", got)
		}
		if got, err := asked.Why(t.Context(), id); err != nil || got.Sentence != noLeader().String() {
			t.Errorf("without a leader: %+v, %v", got, err)
		}
		m.Mute(fixture.NodeC, false)
		member.Elect(fixture.NodeC)
		began := time.Now()
		if devices, _ := asked.Devices(t.Context()); len(devices) != 2 || time.Since(began) != peer.LeaderTimeout {
			t.Errorf("a silent leader: %d devices after %s", len(devices), time.Since(began))
		}
		for _, path := range []string{"/why?id=x", "/reasons?id=-1"} {
			u, q, _ := strings.Cut(path, "?")
			k, v, _ := strings.Cut(q, "=")
			if resp, err := asked.Peers.Get(t.Context(), fixture.NodeA, u, map[string][]string{k: {v}}); err == nil {
				resp.Body.Close()
				t.Errorf("%s was answered", path)
			}
		}
	})
}
