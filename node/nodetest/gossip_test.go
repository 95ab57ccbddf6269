//go:build full

package nodetest_test

import (
	"context"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/membership/gossiptest"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

// An attacker with the gossip key reports to the leader that a GPU in use is free, and then that
// its machine is dead.
func TestFalseGossipStartsAndStopsNothing(t *testing.T) {
	lab := nodetest.Start(t, 2)
	leader := lab.Leader()
	victim := lab.Other(leader)
	c := leader.Client()
	running := []uint64{leader.Run("sleep 600"), leader.Run("sleep 600")}
	for _, id := range running {
		leader.WaitStatus(id, fsm.Running)
	}
	waiting := leader.Run("true")
	seen := func(m *nodetest.Node) api.ClusterNode {
		status, err := c.Cluster(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return status.Nodes[slices.IndexFunc(status.Nodes, func(n api.ClusterNode) bool { return n.ID == m.ID() })]
	}
	// Running a later experiment proves that the leader has planned since it received the claim.
	unchanged := func(claim string) {
		t.Helper()
		added, err := c.Add(t.Context(), api.AddRequest{Command: []string{"true"}, Device: "cpu"})
		if err != nil {
			t.Fatal(err)
		}
		leader.WaitStatus(added.Experiments[0].ID, fsm.Completed)
		for _, id := range running {
			if e := leader.WaitStatus(id, fsm.Running); e.Attempt != 1 {
				t.Errorf("%s: experiment %d is in attempt %d", claim, id, e.Attempt)
			}
		}
		if e := leader.WaitStatus(waiting, fsm.Pending); e.Attempt != 0 {
			t.Errorf("%s: a GPU was given twice", claim)
		}
	}
	file, err := membership.ReadFile(victim.DataDir())
	if err != nil {
		t.Fatal(err)
	}
	s := gossiptest.Dial(t, seen(leader).Gossip, file.Get().ID, file.Get().GossipKeys[0])

	// The forged report is recognized by its disk sync time of 7 s.
	free := membership.Report{Kind: membership.KindReport, Start: 1, Node: victim.ID(), Payload: []byte(`{"n":8,"l":7000,"g":[{"i":0,"u":0,"t":24000,"p":0}]}`)}
	until(t, "the leader has heard that the GPU is free", func(context.Context) bool {
		heard := seen(victim).Sync == 7
		free.Seq++
		s.Send(s.Report(free))
		return heard
	})
	unchanged("free")

	until(t, "the leader has heard that the machine is dead", func(context.Context) bool {
		s.Send(s.Dead(victim.ID()))
		return seen(victim).State == cluster.Dead
	})
	unchanged("dead")

	for _, id := range append([]uint64{waiting}, running...) { // jobs outlive their nodes
		if _, err := c.Cancel(t.Context(), id, ""); err != nil {
			t.Fatal(err)
		}
		leader.WaitStatus(id, fsm.Cancelled)
	}
}
