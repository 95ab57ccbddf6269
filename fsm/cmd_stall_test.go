package fsm_test

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestStallWithoutRestartUsesRetries(t *testing.T) {
	l := foundedAs(t, fsm.Version18)
	id := l.submitWith(func(s *fsm.Spec) { s.Retries = 1 })
	for _, want := range []fsm.Status{fsm.Pending, fsm.Failed} {
		l.ok(&fsm.Finish{Token: l.run(id, "a", "a-0"), Node: "a", Class: fsm.ClassStalled})
		if e := l.experiment(id); e.Status != want || e.Class != fsm.ClassStalled || e.Failures != 1 || e.Stalls != 0 {
			t.Errorf("want %s after one retry, got %+v", want, e)
		}
	}
}
