package fsm_test

import (
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestLeftFiles(t *testing.T) {
	l := foundedAs(t, fsm.Version19)
	id := l.submit(1)[0]
	token := l.run(id, "a", "a-0")
	report := func(node string, paths ...string) *fsm.ReportLeft {
		return &fsm.ReportLeft{Token: token, Node: node, Paths: paths}
	}
	l.ok(report("a", "/data/part"))
	l.ok(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassCompleted})
	l.ok(report("a", "/data/whole"))
	l.refuses(report("b", "/data/other"), "state.attempt_of_other_node")
	l.refuses(report("a", make([]string, fsm.MaxLeft+1)...), "layer.too_many_paths")
	for user, want := range map[string][]string{l.experiment(id).User: {"/data/whole"}, "another": nil} {
		v := l.state.View().For(user)
		if got := v.LeftOn(v.Attempt(token), "a").Paths; !slices.Equal(got, want) {
			t.Errorf("%s sees %q, want %q", user, got, want)
		}
	}
}
