package server

import (
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestOutageIsDescribed(t *testing.T) {
	l := newEmptyLab(t)
	began := time.Now().UTC().Add(time.Hour).Truncate(time.Minute)
	at := func(minute time.Duration, c fsm.Command) fsm.Token {
		t.Helper()
		data, err := fsm.Encode(fsm.Entry{By: "root", At: began.Add(minute * time.Minute), Command: c})
		if err != nil {
			t.Fatal(err)
		}
		r, err := l.state.Apply(l.state.Index()+1, data)
		if err != nil || r.Refused() {
			t.Fatalf("%s: %v %s", c.Kind(), err, r.Message)
		}
		return r.Token
	}
	clock := func(minute time.Duration) string { return api.ClockText(began.Add(minute*time.Minute), began) }
	want := func(text string) {
		t.Helper()
		detail := decoded[api.Detail](t, l.ask("GET", "/api/queue/1", tokenAdmin, ""))
		why := decoded[api.Explanation](t, l.ask("GET", "/api/queue/1/why", tokenAdmin, ""))
		for _, list := range []api.Conditions{detail.Conditions, why.Conditions} {
			if got := list.Find(api.ConditionOutage).Text(began); got != text {
				t.Errorf("the outage is %q, want %q", got, text)
			}
		}
	}
	at(0, &fsm.Submit{Spec: fsm.Spec{Project: "p", Command: []string{"train"}, Device: fsm.Device{Kind: fsm.DeviceCPU}}})
	at(0, &fsm.LeaderEpoch{Node: nodeA})
	first := at(0, &fsm.Assign{Experiment: 1, Node: nodeA, Lease: fsm.Duration(5 * time.Minute)})
	at(0, &fsm.Start{Token: first, Node: nodeA, BootID: "b"})
	want("")
	at(10, &fsm.Expire{Token: first, LeaderEpoch: l.state.View().LeaderEpoch(), Silent: fsm.Duration(6 * time.Minute)})
	offline := "gpu1 went offline at " + clock(4)
	want(offline)
	second := at(11, &fsm.Assign{Experiment: 1, Node: nodeA})
	want(offline)
	at(12, &fsm.Start{Token: second, Node: nodeA, BootID: "b", Restored: &fsm.Restored{Token: first, At: began}})
	want(offline + "; restarted on gpu1 at " + clock(12))
	at(13, &fsm.ReportResume{Token: second, Node: nodeA, Verdict: fsm.VerdictResumed})
	want(offline + "; resumed on gpu1 at " + clock(12))
	lost := decoded[api.Detail](t, l.ask("GET", "/api/queue/1", tokenAdmin, "")).Attempts[0]
	if lost.EndedAt.Sub(began) != 4*time.Minute || lost.GivenUpAt == nil || lost.GivenUpAt.Sub(began) != 10*time.Minute {
		t.Errorf("the lost attempt ended at %v and was given up at %v", lost.EndedAt, lost.GivenUpAt)
	}
}
