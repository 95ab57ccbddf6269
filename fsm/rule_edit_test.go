package fsm_test

import (
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

// Two scripts that tag one run concurrently lose no tags, and an edit based on a stale read is
// rejected.
func TestEditsOfTwoPeople(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	id := l.ok(&fsm.Submit{Spec: sweep(2)}).Experiments[0]
	e := func() *fsm.Experiment { return l.state.View().Experiment(id) }
	seen := e().EditTag()
	l.ok(&fsm.Annotate{Experiments: []uint64{id}, AddTags: []string{"a", "b", "a"}})
	l.ok(&fsm.Annotate{Experiments: []uint64{id, id + 1}, AddTags: []string{"c"}, RemoveTags: []string{"a", "never there"}})
	if !slices.Equal(e().Tags, []string{"b", "c"}) {
		t.Errorf("tags %v", e().Tags)
	}
	digest := l.state.View().Digest()
	if r := l.do(&fsm.Annotate{Experiments: []uint64{id}, Notes: ptr("mine"), Seen: seen}); r.Code != fsm.Outdated || (l.state.View().Digest() == digest && e().Notes != "") {
		t.Errorf("an edit of what has changed: %+v, notes %q", r, e().Notes)
	}
	seen = e().EditTag()
	l.ok(&fsm.Hold{Experiments: []uint64{id}}) // not an edit
	l.ok(&fsm.Annotate{Experiments: []uint64{id}, Notes: ptr("mine"), Seen: seen})
	if r := l.do(&fsm.Annotate{Experiments: []uint64{id, id + 1}, Notes: ptr("ours"), Seen: e().EditTag()}); r.Code != fsm.Invalid {
		t.Errorf("one condition for two: %+v", r)
	}
	var many []string
	for i := range fsm.MaxTags {
		many = append(many, string(rune('가'+i)))
	}
	if r := l.do(&fsm.Annotate{Experiments: []uint64{id}, AddTags: many}); r.Code != fsm.Conflict || len(e().Tags) != 2 {
		t.Errorf("too many tags: %+v, %d", r, len(e().Tags))
	}

	project := func() *fsm.Project { return l.state.View().Project("p") }
	first := (&fsm.Project{Name: "p"}).EditTag()
	l.ok(&fsm.SetProject{Name: "p", AddTags: []string{"x"}, Seen: first})
	l.ok(&fsm.SetProject{Name: "p", AddTags: []string{"y"}})
	if r := l.do(&fsm.SetProject{Name: "p", Notes: ptr("n"), Seen: first}); r.Code != fsm.Outdated || !slices.Equal(project().Tags, []string{"x", "y"}) {
		t.Errorf("%+v, %+v", r, project())
	}
}

func TestEditTagsDiffer(t *testing.T) {
	seen := map[string]int{}
	for i, e := range []fsm.Experiment{
		{}, {Name: "a"}, {Notes: "a"}, {Tags: []string{"a"}}, {Tags: []string{"a", "b"}}, {Tags: []string{"a b"}}, {Tags: []string{"a1 b"}}, {Name: "a", Notes: "b"}, {Name: "ab"}, {Priority: fsm.High},
	} {
		if other, is := seen[e.EditTag()]; is {
			t.Errorf("%d and %d have the same", other, i)
		}
		seen[e.EditTag()] = i
	}
	if (&fsm.Experiment{}).EditTag() != (&fsm.Experiment{Tags: []string{}, Status: fsm.Running, ModifyIndex: 7}).EditTag() {
		t.Error("what nobody has written counts")
	}
}
