package health

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/worker"
	"github.com/deveronica/cvlab/ui/api"
)

// kept is a worker that has some frozen attempts and some orphans.
type kept struct {
	frozen []worker.Frozen
	strays []worker.Orphan
}

func (k *kept) Frozen() []worker.Frozen  { return k.frozen }
func (k *kept) Orphans() []worker.Orphan { return k.strays }

// What a machine says of its attempts comes out of its health report as people read it, and what has ended since does not.
func TestNodeAlertsAreShown(t *testing.T) {
	f := fixture.NewReplica(t)
	one, two := f.Assign(fixture.NodeA), f.Assign(fixture.NodeA)
	f.Start(one)
	f.Start(two)
	f.Must(&fsm.Finish{Token: two.Token, Node: fixture.NodeA, Class: fsm.ClassCompleted})
	since := time.Now().Add(-time.Minute).Round(time.Second)
	k := &kept{
		frozen: []worker.Frozen{
			{Token: one.Token, Experiment: one.Experiment, Since: since, Lease: 5 * time.Minute},
			{Token: two.Token, Experiment: two.Experiment, Since: since, Lease: 5 * time.Minute},
		},
		strays: []worker.Orphan{{Token: fsm.Token{RecoveryEpoch: 1, Index: 999}, Experiment: 7, Reason: "run 7 runs elsewhere"}},
	}
	b := NewReport(busyMachine(1), none())
	b.NodeAlerts = NewNodeAlerts(k, []string{"look here"})
	payload, err := b.Encode()
	if err != nil {
		t.Fatal(err)
	}
	d := Device(f.View(), f.View().Node(fixture.NodeA), membership.Health{Node: fixture.NodeA, Payload: payload}, true)
	if diff := cmp.Diff([]api.Frozen{{Token: one.Token, Experiment: 1, Since: since.UTC(), Lease: 300}}, d.Frozen); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]api.Stray{{Token: fsm.Token{RecoveryEpoch: 1, Index: 999}, Experiment: 7, Reason: "run 7 runs elsewhere"}}, d.Strays); diff != "" {
		t.Error(diff)
	}
	if !cmp.Equal(d.Warnings, []string{"look here"}) {
		t.Errorf("warnings %v", d.Warnings)
	}
}

// A machine that is cut off cannot say that it froze; its lease says it.
func TestSilentNodesAttemptsArePresumedFrozen(t *testing.T) {
	f := fixture.NewReplica(t)
	s := fsm.Spec{Project: "p", Command: []string{"train"}, Device: fsm.Device{Kind: fsm.DeviceCPU}}
	id := f.Must(&fsm.Submit{Spec: s}).Experiments[0]
	token := f.Must(&fsm.Assign{Experiment: id, Node: fixture.NodeA, Lease: fsm.Duration(5 * time.Minute)}).Token
	f.Start(f.View().Attempt(token))
	f.Start(f.Assign(fixture.NodeA)) // this one holds
	for heard, want := range map[time.Duration]int{4 * time.Minute: 0, 7 * time.Minute: 1} {
		before := time.Now().Truncate(time.Second)
		d := Device(f.View(), f.View().Node(fixture.NodeA), membership.Health{Node: fixture.NodeA, Payload: []byte("{}"), Heard: heard}, true)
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
		{[]executor.Found{q("junk")}, "quarantined 1 attempt directory in /q: junk"},
		{[]executor.Found{q("a"), q("b")}, "quarantined 2 attempt directories in /q: a, b"},
		{[]executor.Found{q("a"), q("b"), q("c"), q("d")}, "quarantined 4 attempt directories in /q: a, b, c and others"},
	} {
		got := ""
		for _, m := range Quarantined(c.found, "/q") {
			got += m.String()
		}
		if got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
