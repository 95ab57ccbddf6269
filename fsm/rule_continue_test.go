package fsm_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
)

// continues submits a continuation of an experiment.
func (c *calendar) continues(id uint64) uint64 {
	c.t.Helper()
	s := *c.state.View().Spec(c.experiment(id))
	s.Continues = c.experiment(id).Token
	return c.ok(&fsm.Submit{Spec: s}).Experiments[0]
}

// finishes runs a pending experiment to completion.
func (c *calendar) finishes(id uint64) {
	c.t.Helper()
	c.ok(&fsm.Finish{Token: c.run(id, "a", "a-0"), Node: "a", Class: fsm.ClassCompleted})
}

func newestCalendar(t *testing.T) *calendar {
	return &calendar{lab: foundedAs(t, fsm.Newest), deleted: map[uint64]int{}}
}

func TestLineageEndsWhereTheOriginalWasContinued(t *testing.T) {
	c := newestCalendar(t)
	first := c.submit(1)[0]
	c.ok(&fsm.Finish{Token: c.run(first, "a", "a-0"), Node: "a", Class: fsm.ClassCancelled})
	second := c.continues(first)
	c.ok(&fsm.Retry{Experiments: []uint64{first}})
	c.finishes(first)
	c.finishes(second)
	third := c.continues(second)
	c.finishes(third)

	var got [][2]uint64
	for a := range c.state.View().Lineage(third) {
		got = append(got, [2]uint64{a.Experiment, uint64(a.Number)})
	}
	if want := [][2]uint64{{first, 1}, {second, 2}, {third, 3}}; !slices.Equal(got, want) {
		t.Errorf("the experiments and numbers of the lineage are %v, want %v", got, want)
	}
}

func TestOriginalIsDeletedOnlyWithItsContinuations(t *testing.T) {
	c := newestCalendar(t)
	first, other := c.ends(.5), c.ends(.5)
	second := c.continues(first)
	c.finishes(second)
	third := c.continues(second)
	c.finishes(third)

	if got := c.ok(&fsm.DeleteFiles{Experiments: []uint64{first, second, other}}).Experiments; !slices.Equal(got, []uint64{other}) {
		t.Errorf("deleted %v while %d needs them", got, third)
	}
	all := []uint64{first, second, third}
	if got := c.ok(&fsm.DeleteFiles{Experiments: all}).Experiments; !slices.Equal(got, all) {
		t.Errorf("deleted %v, want %v", got, all)
	}
}

func TestOriginalExpiresAfterItsContinuation(t *testing.T) {
	c := newestCalendar(t)
	c.ok(&fsm.SetKeep{Keep: "720h"})
	first := c.ends(.5)
	second := c.continues(first)
	c.until(100)
	c.finishes(second)
	if at, why := c.state.View().Expiries().Of(c.experiment(first)); !at.IsZero() || why != fsm.KeptContinued {
		t.Errorf("the original goes at %s, kept for %q", at, why)
	}
	c.until(200)
	if diff := cmp.Diff(map[uint64]int{second: 130, first: 137}, c.deleted); diff != "" {
		t.Errorf("deleted on (-want +got):\n%s", diff)
	}
}
