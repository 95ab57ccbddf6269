package cluster

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/fsm"
)

func waitFresh(t *testing.T, m *machine, want Freshness) {
	t.Helper()
	eventually(t, m.name+" is as fresh as wanted", func() bool { now, _ := m.member.Freshness(); return now == want })
}

// After a power cut with a minority back, nobody says what is committed. What was known stays known, and goes on from there.
func TestTheLastKnownStateOutlivesAPowerCut(t *testing.T) {
	t.Parallel()
	all := lab(t, 3)
	waitVoters(t, all[0], 3)
	for _, key := range []string{"a", "b", "c"} {
		submit(t, all[0], key)
	}
	for _, m := range all {
		waitFresh(t, m, Fresh)
		eventually(t, m.name+" has noted all", func() bool {
			index := all[0].member.State().Index()
			return m.member.State().Index() == index && m.member.raft.log.Last.Get().Applied == index
		})
	}
	want := all[0].member.State().View().Digest()
	for _, m := range all {
		m.kill()
	}
	one := all[1]
	one.start(again)
	if got := one.member.State().View().Digest(); got != want {
		t.Fatalf("it starts with %d experiments and another state", one.member.State().View().Counts()[fsm.Pending])
	}
	waitFresh(t, one, Stale)
	if got := one.member.WaitsFor().String(); got != "m0 or m2" {
		t.Errorf("it waits for %q", got)
	}
	if age := one.member.Age(); age > time.Minute {
		t.Errorf("its state is said to be %v old", age)
	}
	all[2].start(again)
	waitFresh(t, one, Fresh)
	submit(t, one, "d")
	eventually(t, "both have the same", func() bool {
		return one.member.State().View().Digest() == all[2].member.State().View().Digest()
	})
}

// Raft comes to the replayed entries later, and must neither apply them twice nor write them down under an older index.
func TestReplayedEntriesAreAppliedOnce(t *testing.T) {
	entries := map[uint64]*raft.Log{1: {Index: 1, Type: raft.LogConfiguration}}
	for i, c := range []fsm.Command{
		&fsm.Found{Cluster: "c", Name: "lab", Node: fsm.Node{ID: "n", Name: "gpu1"}}, submission("a").Command, submission("b").Command,
	} {
		data, err := fsm.Encode(fsm.Entry{By: "ana", At: time.Unix(int64(i), 0), Command: c})
		if err != nil {
			t.Fatal(err)
		}
		entries[uint64(i)+2] = &raft.Log{Index: uint64(i) + 2, Type: raft.LogCommand, Data: data}
	}
	read := func(index uint64, l *raft.Log) error {
		if entries[index] == nil {
			return raft.ErrLogNotFound
		}
		*l = *entries[index]
		return nil
	}
	r := newReplica()
	r.replay(read, 0, 3)
	if got := r.state.View().Counts()[fsm.Pending]; got != 1 || r.state.Index() != 3 {
		t.Fatalf("%d experiments at %d, want what is known to be committed", got, r.state.Index())
	}
	r.Apply(entries[2])
	if _, err := r.Snapshot(); err == nil {
		t.Error("a snapshot at entry 2 holds entry 3")
	}
	r.Apply(entries[3])
	r.Apply(entries[4])
	if got := r.state.View().Counts()[fsm.Pending]; got != 2 {
		t.Errorf("%d experiments, want 2", got)
	}
	if _, err := r.Snapshot(); err != nil {
		t.Error(err)
	}
}

func TestWaitsFor(t *testing.T) {
	for _, c := range []struct {
		voters int
		silent []string
		want   string
	}{
		{0, nil, "another machine of its cluster"},
		{2, []string{"gpu2"}, "gpu2"},
		{3, []string{"gpu2", "gpu3"}, "gpu2 or gpu3"},
		{3, []string{"gpu2"}, "the election of a leader"},
		{5, []string{"gpu2", "gpu3", "gpu4", "gpu5"}, "2 of gpu2, gpu3, gpu4 and gpu5"},
		{5, []string{"gpu3", "gpu4", "gpu5"}, "one of gpu3, gpu4 and gpu5"},
	} {
		if got := waitsFor(c.voters, c.silent).String(); got != c.want {
			t.Errorf("%d voters, silent %v: %q, want %q", c.voters, c.silent, got, c.want)
		}
	}
}
