package fsm_test

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

func TestAnOlderClusterGetsNoCapabilities(t *testing.T) {
	n := fsm.Node{ID: "a", GPUs: []fsm.GPU{{UUID: "a-0", Capability: "8.6"}}}
	const before = fsm.Version17
	if _, err := fsm.Fit(&fsm.Update{Node: fsm.FitNode(n, before)}, before); err != nil || n.GPUs[0].Capability != "8.6" {
		t.Errorf("got %v, and the machine's own description is %+v", err, n)
	}
}

func TestMismatchesAreBoundedAndGiveUpNeedsTheCurrentOne(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	l.submit(1)
	mismatch := func() fsm.Token {
		token := l.run(1, "a", "a-0")
		l.ok(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassUserError, Mismatch: fsm.MismatchLibrary, Message: message.Plain("no libGL")})
		return token
	}
	stale := mismatch()
	for range 4 {
		mismatch()
	}
	if r := l.apply(fsm.Entry{By: "a", Command: &fsm.GiveUp{Token: stale}}); !r.Refused() {
		t.Error("an earlier attempt's mismatch failed the experiment")
	}
	if e, strikes := l.experiment(1), l.state.View().Node("a").Strikes; e.Status != fsm.Pending || e.Failures > 0 || len(strikes) != 1 {
		t.Errorf("the experiment is %s with %d failures, and the strikes are %+v", e.Status, e.Failures, strikes)
	}
	if mismatch(); l.experiment(1).Status != fsm.Failed {
		t.Errorf("after six mismatches the experiment is %s", l.experiment(1).Status)
	}
}
