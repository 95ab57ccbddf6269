package cluster

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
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

// foundedAs founds a cluster with an earlier state version, as an older binary did.
func foundedAs(version int) func(*Options) {
	return func(o *Options) {
		o.Found = &Founding{Name: "lab"}
		o.foundedAs = version
	}
}

func labOfBefore(t *testing.T, after time.Duration) []*machine {
	all := []*machine{newMachine(t, "m0"), newMachine(t, "m1"), newMachine(t, "m2")}
	for _, m := range all {
		steady(&m.tuning)
		m.tuning.RaiseAfter = after
	}
	all[0].start(foundedAs(fsm.Floor))
	token := newToken(t, all[0], 2)
	for _, m := range all[1:] {
		m.start(joining(all[0].addr, token))
	}
	waitVoters(t, all[0], 3)
	return all
}

// raises returns the versions that the state was raised to, according to the audit log.
func raises(m *machine) (versions []string) {
	for line := range m.member.State().View().Audit(0) {
		if line.Kind == "raise" {
			versions = slices.Insert(versions, 0, strings.TrimPrefix(line.Sentence.String(), "raised the state version to "))
		}
	}
	return versions
}

func TestTheStateIsRaised(t *testing.T) {
	t.Parallel()
	for name, after := range map[string]time.Duration{"automatically": 300 * time.Millisecond, "on request": time.Hour} {
		t.Run(name, func(t *testing.T) {
			all := labOfBefore(t, after)
			if after == time.Hour {
				if got, err := all[1].member.RaiseVersion(t.Context(), "ana", "k"); err != nil || got != fsm.Newest {
					t.Fatalf("raised to %d: %v", got, err)
				}
			}
			for _, m := range all {
				eventually(t, "the state has the newest version on "+m.name, func() bool { return m.member.State().View().Version() == fsm.Newest })
				if diff := cmp.Diff([]string{strconv.Itoa(fsm.Newest)}, raises(m)); diff != "" {
					t.Errorf("raises on %s (-want +got):\n%s", m.name, diff)
				}
			}
			submit(t, all[1], "a")
		})
	}
}

// Nothing is committed before the raise, which needs no request and no delay.
func TestAStateBelowTheFloorIsBackedUpAndRaised(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "m0")
	m.start(foundedAs(fsm.Floor - 1))
	submit(t, m, "a")
	if diff := cmp.Diff([]string{strconv.Itoa(fsm.Floor)}, raises(m)); diff != "" {
		t.Errorf("raises (-want +got):\n%s", diff)
	}
	backup, err := os.ReadFile(filepath.Join(m.member.floor.dir, fmt.Sprintf("version-%d.backup", fsm.Floor-1)))
	if err != nil {
		t.Fatal(err)
	}
	saved := fsm.New()
	if err := saved.Restore(bytes.NewReader(backup)); err != nil {
		t.Fatal(err)
	}
	if v := saved.View(); v.Version() != fsm.Floor-1 || v.Experiment(1) != nil {
		t.Errorf("the backup has version %d and the experiment %+v", v.Version(), v.Experiment(1))
	}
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
