package node

import (
	"context"
	"errors"
	"io/fs"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker"
	"github.com/deveronica/cvlab/ui/api"
)

// kept is a worker that has some frozen attempts and some orphans.
type kept struct {
	frozen []worker.Frozen
	strays []worker.Orphan
	killed []string
}

func (k *kept) Frozen() []worker.Frozen  { return k.frozen }
func (k *kept) Orphans() []worker.Orphan { return k.strays }

func (k *kept) KillOrphan(_ context.Context, token fsm.Token, by string) error {
	for _, s := range k.strays {
		if s.Token == token {
			k.killed = append(k.killed, token.String()+" by "+by)
			return nil
		}
	}
	return worker.ErrNoOrphan
}

// What a machine says of its attempts comes out of its health report as people read it, and what has ended since does not.
func TestNodeAlertsAreShown(t *testing.T) {
	f := newReplica(t)
	one, two := f.assign(nodeA), f.assign(nodeA)
	f.start(one)
	f.start(two)
	f.must(&fsm.Finish{Token: two.Token, Node: nodeA, Class: fsm.ClassCompleted})
	since := time.Now().Add(-time.Minute).Round(time.Second)
	k := &kept{
		frozen: []worker.Frozen{
			{Token: one.Token, Experiment: one.Experiment, Since: since, Lease: 5 * time.Minute},
			{Token: two.Token, Experiment: two.Experiment, Since: since, Lease: 5 * time.Minute},
		},
		strays: []worker.Orphan{{Token: fsm.Token{RecoveryEpoch: 1, Index: 999}, Experiment: 7, Reason: "experiment 7 runs elsewhere"}},
	}
	b := newHealthReport(busyMachine(1), none)
	b.nodeAlerts = newNodeAlerts(k, []string{"look here"})
	payload, err := b.encode()
	if err != nil {
		t.Fatal(err)
	}
	d := device(f.View(), f.View().Node(nodeA), membership.Health{Node: nodeA, Payload: payload}, true)
	if diff := cmp.Diff([]api.Frozen{{Token: one.Token, Experiment: 1, Since: since.UTC(), Lease: 300}}, d.Frozen); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]api.Stray{{Token: fsm.Token{RecoveryEpoch: 1, Index: 999}, Experiment: 7, Reason: "experiment 7 runs elsewhere"}}, d.Strays); diff != "" {
		t.Error(diff)
	}
	if !cmp.Equal(d.Warnings, []string{"look here"}) {
		t.Errorf("warnings %v", d.Warnings)
	}
}

// A machine that is cut off cannot say that it froze; its lease says it.
func TestSilentNodesAttemptsArePresumedFrozen(t *testing.T) {
	f := newReplica(t)
	s := fsm.Spec{Project: "p", Command: []string{"train"}, Device: fsm.Device{Kind: fsm.DeviceCPU}}
	id := f.must(&fsm.Submit{Spec: s}).Experiments[0]
	token := f.must(&fsm.Assign{Experiment: id, Node: nodeA, Lease: fsm.Duration(5 * time.Minute)}).Token
	f.start(f.View().Attempt(token))
	f.start(f.assign(nodeA)) // this one holds
	for heard, want := range map[time.Duration]int{4 * time.Minute: 0, 7 * time.Minute: 1} {
		before := time.Now().Truncate(time.Second)
		d := device(f.View(), f.View().Node(nodeA), membership.Health{Node: nodeA, Payload: []byte("{}"), Heard: heard}, true)
		if len(d.Frozen) != want {
			t.Fatalf("silent for %s: %+v", heard, d.Frozen)
		}
		if want == 1 {
			x := d.Frozen[0]
			if now := x.Since.Add(2 * time.Minute); !x.Presumed || x.Token != token || now.Before(before) || now.After(time.Now()) {
				t.Errorf("silent for %s: %+v", heard, x)
			}
		}
	}
}

func TestAsides(t *testing.T) {
	q := func(token string) executor.Found { return executor.Found{Token: token, State: executor.Quarantined} }
	alive := q("1-9")
	alive.Alive = true
	for _, c := range []struct {
		found []executor.Found
		want  string
	}{
		{[]executor.Found{{Token: "1-1", State: executor.Running}, alive}, ""},
		{[]executor.Found{q("junk")}, "an attempt directory was put aside: junk; it lies in /q"},
		{[]executor.Found{q("a"), q("b")}, "2 attempt directories were put aside: a, b; they lie in /q"},
		{[]executor.Found{q("a"), q("b"), q("c"), q("d")}, "4 attempt directories were put aside: a, b, c and others; they lie in /q"},
	} {
		got := ""
		for _, m := range asides(c.found, "/q") {
			got += m.String()
		}
		if got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestStrayIsKilledOnItsNode(t *testing.T) {
	onMesh(t, func(t *testing.T, m *meshLab) {
		token := fsm.Token{RecoveryEpoch: 1, Index: 42}
		onA, onB := newLights(newReplica(t), nodeA, nodeA), newLights(newReplica(t), nodeB, nodeA)
		k := &kept{strays: []worker.Orphan{{Token: token}}}
		m.keepers = map[string]attemptStatus{nodeA: k}
		m.serve(onA, nil)
		asked := &machines{member: onB, peers: m.peer(nodeB), logger: quiet()}
		for range 2 { // a peer, then the node itself
			if err := asked.KillOrphan(t.Context(), nodeA, fsm.Token{RecoveryEpoch: 1, Index: 43}, "ana"); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("another token: %v", err)
			}
			if err := asked.KillOrphan(t.Context(), nodeA, token, "ana"); err != nil {
				t.Error(err)
			}
			asked = &machines{member: onA, peers: m.peer(nodeA), keeper: k, logger: quiet()}
		}
		if !cmp.Equal(k.killed, []string{"1-42 by ana", "1-42 by ana"}) {
			t.Errorf("killed %v", k.killed)
		}
		if err := asked.KillOrphan(t.Context(), nodeC, token, "ana"); err == nil || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a node that does not answer: %v", err)
		}
	})
}
