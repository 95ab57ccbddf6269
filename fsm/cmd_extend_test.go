package fsm_test

import (
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestExtendSearch(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	l.ok(&fsm.Submit{Spec: aSearch(2)})
	l.runTrial(2, "a-0", fsm.Point{0.1, 1})
	l.submit(3)
	l.apply(fsm.Entry{By: "root", At: l.now, Command: &fsm.ExtendSearch{Sweep: 1, Trials: 2, Priority: fsm.High}})
	l.submit(1)
	if got := l.ok(&fsm.ExtendSearch{Sweep: 1, Trials: 1}).Experiments; !slices.Equal(got, []uint64{9}) {
		t.Fatalf("added %v, want 9", got)
	}
	l.runTrial(7, "a-1", fsm.Point{0.01, 0})

	for _, v := range []fsm.View{l.state.View(), restored(t, snapshot(t, l.state)).View()} {
		b := v.Batch(1)
		members := slices.Collect(b.Members())
		if !slices.Equal(members, []uint64{1, 2, 6, 7, 9}) || b.Spec.Count() != 5 {
			t.Fatalf("members %v of %d trials", members, b.Spec.Count())
		}
		for ordinal, id := range members {
			if e := v.Experiment(id); e.Batch != 1 || e.Ordinal != ordinal || e.User != b.User {
				t.Errorf("trial %d is %+v", ordinal, e)
			}
		}
		if s := b.Spec.Search; !slices.Equal(s.Point(1), fsm.Point{0.1, 1}) || !slices.Equal(s.Point(3), fsm.Point{0.01, 0}) {
			t.Errorf("points %v", s.Points)
		}
		if p := v.Experiment(6).Priority; p != fsm.High {
			t.Errorf("priority %v, want high", p)
		}
	}
}

func TestExtendSearchRejects(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	small := aSearch(1)
	small.Search.Ranges = small.Search.Ranges[1:] // two combinations
	l.ok(&fsm.Submit{Spec: small})
	l.ok(&fsm.Submit{Spec: aSearch(1)})
	l.submit(1)
	l.ok(&fsm.SetLimit{Limit: fsm.Limit{Subject: fsm.Subject{User: l.experiment(1).User}, Waiting: ptr(int64(5))}})
	for _, c := range []struct {
		sweep  uint64
		trials int
		code   string
	}{
		{3, 1, "search.no_search"},
		{99, 1, "search.no_search"},
		{2, 0, "search.extend_count"},
		{2, math.MaxInt, "search.extend_too_many"},
		{2, 3, "state.over_waiting_limit"},
		{1, 2, "search.nearly_exhausted"},
		{1, 1, ""},
		{1, 1, "search.exhausted"},
	} {
		// The owner's limits apply, whoever extends the search.
		r := l.apply(fsm.Entry{By: "root", At: l.now, Command: &fsm.ExtendSearch{Sweep: c.sweep, Trials: c.trials}})
		if r.Message.Code() != c.code {
			t.Errorf("extend %d by %d: %q, want %q", c.sweep, c.trials, r.Message.Code(), c.code)
		}
	}
	if err := fsm.Fit(&fsm.ExtendSearch{Sweep: 2, Trials: 1}, fsm.Version11); !errors.Is(err, fsm.ErrNotYet) {
		t.Errorf("Fit for an older cluster: %v", err)
	}
}
