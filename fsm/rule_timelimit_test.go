package fsm_test

import (
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

func limitedSweep(l *lab) uint64 {
	s := sweep(2)
	s.TimeLimit = fsm.Duration(time.Hour)
	return l.ok(&fsm.Submit{Spec: s}).Experiments[0]
}

func newLimit(id uint64, limit time.Duration) *fsm.Annotate {
	return &fsm.Annotate{Experiments: []uint64{id}, TimeLimit: new(fsm.Duration(limit))}
}

func TestTimeLimitOfOneRunOfASweep(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	id := limitedSweep(l)
	l.ok(newLimit(id+1, 5*time.Hour))
	for _, s := range []*fsm.State{l.state, restored(t, snapshot(t, l.state))} {
		for _, q := range s.View().Queue() {
			want := map[uint64]time.Duration{id: time.Hour, id + 1: 5 * time.Hour}[q.ID]
			if q.Forecast.Expected != want || time.Duration(q.Submission.Spec.TimeLimit) != want {
				t.Errorf("experiment %d: forecast %+v and limit %d, want %s", q.ID, q.Forecast, q.Submission.Spec.TimeLimit, want)
			}
		}
	}
}

func TestExtendingIntoTheTimeOfOthers(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	id := limitedSweep(l)
	l.ok(&fsm.Assign{Experiment: id, Node: "a", GPUs: []string{"a-0"}, Backfill: fsm.BackfillLimit})
	l.run(id+1, "a", "a-1")
	l.ok(&fsm.Reserve{Nodes: []string{"a"}, From: l.now.Add(3 * time.Hour), To: l.now.Add(4 * time.Hour)})
	l.ok(newLimit(id, time.Minute))
	l.ok(newLimit(id+1, 2*time.Hour))
	for _, c := range []*fsm.Annotate{newLimit(id, 2*time.Hour), newLimit(id, 0), newLimit(id+1, 5*time.Hour)} {
		if !l.do(c).Refused() {
			t.Errorf("experiment %d was extended to %s", c.Experiments[0], time.Duration(*c.TimeLimit))
		}
		c.Overrule = true
		l.ok(c)
		l.ok(newLimit(c.Experiments[0], time.Hour))
	}
}

func TestTimeLimitOfAnOlderSupervisor(t *testing.T) {
	l := foundedAs(t, fsm.Version11)
	id := limitedSweep(l)
	l.run(id, "a", "a-0")
	l.ok(&fsm.Raise{Version: fsm.Version17})
	l.run(id+1, "a", "a-1")
	if r := l.do(newLimit(id, 0)); r.Message.Code() != "exit.limit_fixed" {
		t.Errorf("got %+v, want a refusal", r)
	}
	l.ok(newLimit(id+1, 0))
}

func TestMachineFaultsAreFreeButBounded(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	id := l.submit(1)[0]
	for range 20 {
		if l.experiment(id).Status == fsm.Pending {
			l.ok(&fsm.Finish{Token: l.run(id, "a", "a-0"), Node: "a", Class: fsm.ClassGPUFault, Fault: true})
		}
	}
	if e := l.experiment(id); e.Status != fsm.Failed || e.Class != fsm.ClassGPUFault || e.Attempts != 6 || e.Failures != 0 {
		t.Errorf("got %+v, want a GPU fault after 6 attempts", e)
	}
}
