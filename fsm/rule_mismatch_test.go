package fsm_test

import (
	"math"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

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

// invalidLab has experiment 1, whose running attempt has a result and was then reported as invalid.
func invalidLab(t *testing.T) (*lab, fsm.Token) {
	l := foundedAs(t, fsm.Newest)
	token := l.runOn(l.submitWith(undeclared))
	results := fsm.Results{Metrics: []fsm.Metric{{Name: "acc", Last: 1, Min: 1, Max: 1}}}
	l.ok(&fsm.Measure{Node: "a", Runs: []fsm.Measured{{Token: token, Results: results}}})
	wantEqual(t, "valid result", l.experiment(1).ResultFor("acc", "max").Value, 1)
	l.ok(&fsm.Observe{Token: token, Node: "a", Mismatch: fsm.MismatchKernels, Invalid: message.Plain("no kernel")})
	return l, token
}

func TestAnInvalidAttemptMarksThoseThatContinueIt(t *testing.T) {
	l, token := invalidLab(t)
	wantEqual(t, "no result", math.IsNaN(l.experiment(1).ResultFor("acc", "max").Value), true)
	wantEqual(t, "discarded", l.state.View().Attempt(token).Discarded(), false)
	l.finish(token, fsm.ClassPreempted)
	l.finish(l.runOn(1), fsm.ClassCompleted)
	if e := l.experiment(1); e.Status != fsm.Completed || e.Invalid.IsZero() || !strings.Contains(e.Message.String(), "no kernel") {
		t.Errorf("the experiment is not marked: %+v", e)
	}
	l.compare(restored(t, snapshot(t, l.state)))
}

func TestADiscardedAttemptPassesNothingOn(t *testing.T) {
	l, token := invalidLab(t)
	l.ok(&fsm.Observe{Token: token, Node: "a", Rejected: message.Plain("requeued")})
	a := l.state.View().Attempt(token)
	wantEqual(t, "discarded", a.Discarded(), true)
	wantEqual(t, "reason to stop", a.Preempting.String(), "requeued")
	l.finish(token, fsm.ClassCompleted)
	next := l.run(1, "a", "a-1")
	v := l.state.View()
	e := l.experiment(1)
	if a = v.Attempt(next); len(v.Ancestors(a)) > 0 || v.FallsBack(a) != nil || !e.Invalid.IsZero() || e.Earlier != nil || e.Failures > 0 {
		t.Errorf("the next attempt is affected: %+v of %+v", a, e)
	}
}
