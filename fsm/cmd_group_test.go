package fsm_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm"
)

func grouped(by, key string, s fsm.Spec) fsm.Grouped {
	return fsm.Grouped{By: by, Key: key, Spec: s}
}

func (l *lab) group(all ...fsm.Grouped) []fsm.Result {
	l.t.Helper()
	return l.ok(&fsm.Group{Submissions: all}).Group
}

// groupLog returns a log with a group that produces each kind of result.
func groupLog(t *testing.T) [][]byte {
	l := foundedAs(t, fsm.Version9)
	first := l.apply(fsm.Entry{By: "ana", Key: "before", Command: &fsm.Submit{Spec: sweep(1)}})
	orphan := sweep(1)
	orphan.After = []uint64{99}
	got := l.group(
		grouped("ana", "a", sweep(2)), grouped("bob", "a", sweep(1)), grouped("kim", "orphan", orphan),
		grouped("ana", "before", sweep(1)), grouped("ana", "a", sweep(2)), grouped("ana", "a", sweep(3)), grouped("kim", "last", sweep(1)),
	)
	var answers []string
	for _, r := range got {
		answers = append(answers, fmt.Sprintf("%s%v", r.Code, r.Experiments))
	}
	want := []string{"ok[2 3]", "ok[4]", "not found[]", "ok[1]", "ok[2 3]", "conflict[]", "ok[5]"}
	if !slices.Equal(answers, want) || got[3].Index != first.Index {
		t.Errorf("the answers are %v, want %v; the repeat names entry %d, want %d", answers, want, got[3].Index, first.Index)
	}
	if e := l.experiment(4); e.User != "bob" || !e.CreatedAt.Equal(l.now) {
		t.Errorf("bob's experiment is of %s, made at %v", e.User, e.CreatedAt)
	}
	if alone := l.apply(fsm.Entry{By: "bob", Key: "a", Command: &fsm.Submit{Spec: sweep(1)}}); !cmp.Equal(alone, got[1]) {
		t.Errorf("a repeat outside the group hears %+v, want %+v", alone, got[1])
	}
	var people []string
	for line := range restored(t, snapshot(t, l.state)).View().Audit(0) {
		if line.Index == got[0].Index {
			people = append(people, line.By)
		}
	}
	if want := []string{"kim", "bob", "ana"}; !slices.Equal(people, want) {
		t.Errorf("the audit names %v, want %v", people, want)
	}
	before := digest(l.state)
	if l.now = l.now.Add(1); l.group(grouped("ana", "a", sweep(2)), grouped("kim", "orphan", orphan))[0].Refused() || digest(l.state) != before {
		t.Error("a group of a repeat and a refusal has changed the state")
	}
	return l.log
}

func TestEachSubmissionOfAGroupHasItsOwnAnswer(t *testing.T) { groupLog(t) }

func TestGroupsThatAreRefused(t *testing.T) {
	one := grouped("ana", "a", sweep(1))
	for _, c := range []struct{ version, size int }{{fsm.Version8, 1}, {fsm.Newest, 0}, {fsm.Newest, fsm.MaxGroup + 1}} {
		if r := foundedAs(t, c.version).do(&fsm.Group{Submissions: slices.Repeat([]fsm.Grouped{one}, c.size)}); !r.Refused() {
			t.Errorf("version %d takes a group of %d", c.version, c.size)
		}
	}
}

func TestAGroupDoesWhatItsSubmissionsDoAlone(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		alone, together := foundedAs(t, fsm.Newest), foundedAs(t, fsm.Newest)
		limit := &fsm.SetLimit{Limit: fsm.Limit{Subject: fsm.Subject{User: "ana"}, Waiting: ptr(int64(5))}}
		alone.ok(limit)
		together.ok(limit)
		var all []fsm.Grouped
		var want []fsm.Result
		for range rapid.IntRange(1, 12).Draw(t, "size") {
			s := fsm.Grouped{By: rapid.SampledFrom([]string{"ana", "bob"}).Draw(t, "by"), Key: rapid.SampledFrom([]string{"", "k1", "k2", "k3"}).Draw(t, "key"),
				Submit: *draws{t, alone.state.View()}.submit().(*fsm.Submit)}
			all, want = append(all, s), append(want, alone.apply(fsm.Entry{By: s.By, Key: s.Key, Command: &s.Submit}))
		}
		butIndexes := cmp.FilterPath(func(p cmp.Path) bool { return p.Last().String() == ".Index" || p.Last().String() == ".ModifyIndex" }, cmp.Ignore())
		if diff := cmp.Diff(want, together.group(all...), butIndexes); diff != "" {
			t.Fatalf("the answers differ:\n%s", diff)
		}
		if diff := cmp.Diff(slices.Collect(alone.state.View().Experiments()), slices.Collect(together.state.View().Experiments()), butIndexes); diff != "" {
			t.Fatalf("the experiments differ:\n%s", diff)
		}
	})
}
