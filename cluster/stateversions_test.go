package cluster

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/fsm"
)

func TestWhoIsBehind(t *testing.T) {
	m := func(name string, newest int, alive string) MemberStatus {
		return MemberStatus{Name: name, Newest: newest, Alive: alive, Registered: true}
	}
	stuck := m("stuck", 3, Alive)
	stuck.Stuck = true
	old, silent := behind([]MemberStatus{
		m("new", 3, Alive), m("newer", 4, Alive), m("old", 2, Alive), m("old and off", 2, Dead), m("off", 3, Dead), m("never heard", 0, Unknown), stuck,
		{Name: "removed", Newest: 1, Alive: Alive},
	}, 3)
	if diff := cmp.Diff([][]string{{"old", "old and off"}, {"off", "never heard", "stuck"}}, [][]string{old, silent}); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

// ofBefore founds a cluster with the first state version, as an earlier program did.
func ofBefore(o *Options) { o.Found, o.foundedAs = &Founding{Name: "lab"}, fsm.Oldest }

func labOfBefore(t *testing.T, after time.Duration) []*machine {
	all := []*machine{newMachine(t, "m0"), newMachine(t, "m1"), newMachine(t, "m2")}
	for _, m := range all {
		m.tuning.RaiseAfter = after
	}
	all[0].start(ofBefore)
	token := newToken(t, all[0], 2)
	for _, m := range all[1:] {
		m.start(joining(all[0].addr, token))
	}
	waitVoters(t, all[0], 3)
	return all
}

func TestTheStateIsRaisedOnceAllSupportIt(t *testing.T) {
	t.Parallel()
	all := labOfBefore(t, 300*time.Millisecond)
	for _, m := range all {
		eventually(t, "the state has the newest version on "+m.name, func() bool { return m.member.State().View().Version() == fsm.Newest })
	}
	submit(t, all[1], "a")
}

// A replica that differs would do so for ever. It takes the leader's, keeps it over a restart, and goes on with the log.
func TestAReplicaThatDiffersTakesTheLeaders(t *testing.T) {
	all := labOfBefore(t, time.Hour)
	leader, others := leaderOf(t, all)
	odd := others[0]
	submit(t, odd, "a")
	// As if an earlier program had made something else of the first entries.
	var b bytes.Buffer
	if err := odd.member.State().View().Write(&b); err != nil {
		t.Fatal(err)
	}
	other := fsm.New()
	if err := other.Restore(&b); err != nil {
		t.Fatal(err)
	}
	entry, err := fsm.Encode(fsm.Entry{By: "ana", At: time.Now(), Command: &fsm.Hold{Experiments: []uint64{1}}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := other.Apply(other.Index(), entry); err != nil {
		t.Fatal(err)
	}
	b.Reset()
	if err := errors.Join(other.View().Write(&b), odd.member.replica.state.Restore(&b)); err != nil {
		t.Fatal(err)
	}
	if _, err := odd.member.RaiseVersion(t.Context(), "ana", "raise"); err != nil {
		t.Fatal(err)
	}
	same := func() bool {
		a, b := leader.member.State().View(), odd.member.State().View()
		return a.Index() == b.Index() && a.Digest() == b.Digest()
	}
	eventually(t, "the replicas are the same", same)
	eventually(t, "the replaced one is on the disk", func() bool { _, err := os.Stat(odd.member.sync.differsFile()); return errors.Is(err, os.ErrNotExist) })
	submit(t, odd, "b")
	if err := odd.stop(); err != nil {
		t.Fatal(err)
	}
	odd.start(again)
	submit(t, odd, "c")
	eventually(t, "the replicas are the same after a restart", same)
	if e := odd.member.State().View().Experiment(1); e.Status != fsm.Pending {
		t.Errorf("the difference is back: experiment 1 is %s", e.Status)
	}
}

// Nothing is applied while a replica is fetched, so a leader that vanishes in the middle may not hold this node up.
func TestASilentLeaderIsNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		defer here.Close()
		defer there.Close()
		var leader sync.WaitGroup
		leader.Go(func() { _, _ = there.Write([]byte("half of a replica")) })
		begun := time.Now()
		if _, err := readReplica(here); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("a silent leader gave %v", err)
		}
		if took := time.Since(begun); took != replicaSilence {
			t.Errorf("it was waited for %v, want %v", took, replicaSilence)
		}
		leader.Wait()
	})
}

func TestAnOldProgramIsToldWhatToDo(t *testing.T) {
	m := newMachine(t, "m0")
	m.start(found("lab"))
	submit(t, m, "a")
	if why := m.member.tooOld(membership.StateRange{}).String(); !strings.Contains(why, "install version test there") {
		t.Errorf("a program without a range of versions is told %q", why)
	}
	if why := m.member.tooOld(membership.OwnRange()); !why.IsZero() {
		t.Errorf("this program is told %q", why)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if _, err := m.member.RaiseVersion(ctx, "ana", "k"); err == nil || !strings.Contains(err.Error(), "newest") {
		t.Errorf("a raise past the newest version gave %v", err)
	}
}
