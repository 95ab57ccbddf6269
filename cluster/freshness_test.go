package cluster

import (
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

func waitFresh(t *testing.T, m *machine, want Freshness) {
	t.Helper()
	eventually(t, m.name+" is as fresh as wanted", func() bool { now, _ := m.member.Freshness(); return now == want })
}

// When only a minority restarts after a power cut, no leader reports the commit index. The last
// known state is preserved, and the cluster later continues from it.
func TestTheLastKnownStateOutlivesAPowerCut(t *testing.T) {
	needs.Slow(t)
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
			return m.member.State().Index() == index && m.member.raft.Log.Last.Get().Applied == index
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

func TestWaitsFor(t *testing.T) {
	for _, c := range []struct {
		voters int
		silent []string
		want   string
	}{
		{0, nil, "another machine in its cluster"},
		{2, []string{"gpu2"}, "gpu2"},
		{3, []string{"gpu2", "gpu3"}, "gpu2 or gpu3"},
		{3, []string{"gpu2"}, "a leader election"},
		{5, []string{"gpu2", "gpu3", "gpu4", "gpu5"}, "2 of gpu2, gpu3, gpu4 and gpu5"},
		{5, []string{"gpu3", "gpu4", "gpu5"}, "one of gpu3, gpu4 and gpu5"},
	} {
		if got := waitsFor(c.voters, c.silent).String(); got != c.want {
			t.Errorf("%d voters, silent %v: %q, want %q", c.voters, c.silent, got, c.want)
		}
	}
}
