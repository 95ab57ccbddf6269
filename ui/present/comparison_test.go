package present

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// Configs are compared key by key, including nested maps. A number differs from the same number as
// a string.
func TestConfigsAreCompared(t *testing.T) {
	v := searched(t)
	p := New(v)
	a := *v.Experiment(1)
	b := *v.Experiment(2)
	p.batches[a.Batch] = &fsm.Batch{Count: 1, Spec: fsm.Spec{Command: []string{"x"}, Config: "a: 1\nm: {x: 1, y: 2}\nsame: {k: v}\ngone: true\n"}}
	p.batches[b.Batch] = &fsm.Batch{Count: 1, Spec: fsm.Spec{Command: []string{"x"}, Config: "m: {x: 1, y: 3}\na: '1'\nsame: {k: v}\nnew: {z: null}\n"}}
	got, err := p.ConfigDiff(&a, &b)
	want := []api.DiffValue{{Key: "a", A: "1", B: `"1"`}, {Key: "m.y", A: "2", B: "3"}, {Key: "gone", A: "true"}, {Key: "new.z", B: "null"}}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}
