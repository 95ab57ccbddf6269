//go:build full

package nodetest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// saves is a script that writes a checkpoint on request and prints the checkpoint that it resumes
// from.
const saves = `trap 'echo step 7 > $CVLAB_CKPT_DIR/.new; mv $CVLAB_CKPT_DIR/.new $CVLAB_CKPT_DIR/last' USR1
[ -z "$CVLAB_RESUME_FROM" ] || cat "$CVLAB_RESUME_FROM"
await end`

func TestOnlyLimitedWorkIsBackfilled(t *testing.T) {
	l := newSharedLab(t, 24, 24)
	long := l.start("ana", "await end", api.AddRequest{Project: "a", TimeLimit: spec.Duration(4 * time.Hour)})
	large := l.submit("ben", "true", api.AddRequest{Project: "b", GPUs: new(2), Priority: "high"})
	unlimited := l.submit("chul", "true", api.AddRequest{Project: "c"})
	limited := l.submit("ana", "true", api.AddRequest{Project: "d", TimeLimit: spec.Duration(time.Minute)})
	if got := l.complete(limited)[0].Backfill; got != fsm.BackfillLimit {
		t.Errorf("it was backfilled by %q, want by its limit", got)
	}
	l.complete(long)
	l.wantAfter(l.complete(unlimited)[0], l.complete(large)[0])
}

func TestUrgentPreemptsOnlyLow(t *testing.T) {
	l := newSharedLab(t, 24, 24)
	l.Propose("root", &fsm.SetLimit{Limit: fsm.Limit{Urgent: new(true)}})
	low := l.start("ana", saves, api.AddRequest{Priority: "low"})
	normal := l.start("ben", saves, api.AddRequest{})
	urgent := l.start("chul", "await end", api.AddRequest{Priority: "urgent"})
	second := l.submit("chul", "true", api.AddRequest{Priority: "urgent"})
	// Ensures a plan has seen the second one pending.
	l.complete(l.submit("chul", "true", api.AddRequest{GPUs: new(0)}))
	first := l.complete(urgent)[0]
	l.wantAfter(l.complete(second)[0], first)

	attempts := l.complete(low, fsm.ClassPreempted)
	if got, want := attempts[0].Message.String(), fmt.Sprintf("Preempted by chul's run %d; checkpoint saved", urgent); got != want {
		t.Errorf("it says %q, want %q", got, want)
	}
	if got := l.Output(low); got != "step 7\n" || attempts[1].Resumed == nil {
		t.Errorf("it resumed from %v and read %q", attempts[1].Resumed, got)
	}
	if e := l.View().Experiment(low); e.Failures+e.Losses != 0 {
		t.Errorf("the preemption counts as %d failures and %d losses", e.Failures, e.Losses)
	}
	l.complete(normal)
}

func TestReservationEvictsAndServes(t *testing.T) {
	l := newSharedLab(t, 24)
	evicted := l.start("ana", saves, api.AddRequest{Preemptible: true})
	other := l.submit("ben", "true", api.AddRequest{Priority: "high"})
	reserved := l.Propose("chul", &fsm.Reserve{Nodes: []string{l.ID()}, To: time.Now().Add(time.Hour), For: "chul"})
	if got := l.firstEnded(evicted).Message.String(); !strings.Contains(got, "reservation") || !strings.Contains(got, "chul") {
		t.Errorf("it says %q, want the reservation and its person", got)
	}
	l.complete(l.submit("chul", "true", api.AddRequest{}))
	ended := l.Propose("chul", &fsm.Unreserve{ID: reserved.Reservation})
	for _, a := range []*fsm.Attempt{l.complete(evicted, fsm.ClassPreempted)[1], l.complete(other)[0]} {
		if a.Token.Index < ended.Index {
			t.Errorf("experiment %d started during the reservation", a.Experiment)
		}
	}
	if got := l.Output(evicted); got != "step 7\n" {
		t.Errorf("it resumed from %q", got)
	}
}

func TestSingleRunsPassASweep(t *testing.T) {
	l := newSharedLab(t, 24)
	sweep := l.start("ana", "await end", api.AddRequest{Config: "seed: [1, 2, 3, 4, 5, 6, 7, 8]"})
	quick := api.AddRequest{TimeLimit: spec.Duration(time.Hour)}
	singles := []uint64{l.submit("ben", "true", quick), l.submit("chul", "true", quick)}
	if singles[0] != sweep+8 {
		t.Fatalf("the sweep has %d runs, want 8", singles[0]-sweep)
	}
	for id := sweep; id < singles[0]; id++ {
		l.complete(id)
	}
	for _, id := range singles {
		l.wantAfter(l.attempts(sweep + 1)[0], l.complete(id)[0])
	}
}
