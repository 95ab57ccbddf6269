package fsm_test

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm"
)

// submitFor submits times experiments for a user, with a time limit unless limit is 0, and returns
// the first ID.
func (l *lab) submitFor(user string, times int, limit time.Duration, change ...func(*fsm.Spec)) uint64 {
	s := sweep(times)
	s.TimeLimit = fsm.Duration(limit)
	for _, c := range change {
		c(&s)
	}
	return l.apply(fsm.Entry{By: user, Command: &fsm.Submit{Spec: s}}).Experiments[0]
}

// runFor runs an experiment to completion on one GPU.
func (l *lab) runFor(id uint64, d time.Duration) {
	token := l.run(id, "a", "a-0")
	l.now = l.now.Add(d)
	l.ok(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassCompleted})
}

func (l *lab) order() (ids []uint64) {
	for _, q := range l.state.View().Queue() {
		ids = append(ids, q.ID)
	}
	return ids
}

func TestOrderOfTheQueue(t *testing.T) {
	interactive := func(s *fsm.Spec) { s.Interactive = true }
	inProject := func(s *fsm.Spec) { s.Project = "other" }
	for _, c := range []struct {
		story string
		play  func(l *lab)
		want  []uint64
	}{
		{"priority comes first", func(l *lab) {
			l.submitFor("ana", 1, time.Minute, func(s *fsm.Spec) { s.Priority = fsm.Low })
			l.submitFor("ana", 1, time.Hour)
			l.submitFor("ana", 1, 9*time.Hour, func(s *fsm.Spec) { s.Priority = fsm.High })
		}, []uint64{3, 2, 1}},
		{"two sweeps take turns", func(l *lab) {
			l.submitFor("ana", 3, 0)
			l.submitFor("bob", 3, 0)
		}, []uint64{1, 4, 2, 5, 3, 6}},
		{"who has used less goes first", func(l *lab) {
			l.runFor(l.submitFor("ana", 1, 0), 100*time.Hour)
			l.submitFor("ana", 2, 0)
			l.submitFor("bob", 2, 0)
		}, []uint64{4, 5, 2, 3}},
		{"not without fair share", func(l *lab) {
			l.ok(&fsm.SetScheduling{Order: fsm.OrderShortest})
			l.runFor(l.submitFor("ana", 1, 0), 100*time.Hour)
			l.submitFor("ana", 2, 0)
			l.submitFor("bob", 2, 0)
		}, []uint64{2, 3, 4, 5}},
		{"the project that has used less goes first", func(l *lab) {
			l.runFor(l.submitFor("kim", 1, 0), 100*time.Hour)
			l.submitFor("ana", 1, 0)
			l.submitFor("bob", 1, 0, inProject)
		}, []uint64{3, 2}},
		{"old usage counts little", func(l *lab) {
			l.runFor(l.submitFor("bob", 1, 0), 100*time.Hour)
			l.now = l.now.Add(4 * fsm.HalfLife)
			l.runFor(l.submitFor("ana", 1, 0), 10*time.Hour)
			l.submitFor("ana", 1, 0)
			l.submitFor("bob", 1, 0)
		}, []uint64{4, 3}},
		{"a single short run passes a sweep, whatever its person has used", func(l *lab) {
			l.runFor(l.submitFor("ana", 1, 0), 1000*time.Hour)
			l.submitFor("bob", 5, time.Minute)
			l.submitFor("ana", 1, 30*time.Minute)
		}, []uint64{7, 2, 3, 4, 5, 6}},
		{"a person's shorter run goes first, unless the longer one has waited long", func(l *lab) {
			l.submitFor("ana", 1, 4*time.Hour)
			l.now = l.now.Add(72 * time.Hour)
			l.submitFor("ana", 1, 2*time.Hour)
			l.submitFor("ana", 1, time.Hour)
		}, []uint64{1, 3, 2}},
		{"a run without a time limit counts as long", func(l *lab) {
			l.submitFor("bob", 1, 2*time.Hour)
			l.submitFor("kim", 1, 0)
			l.submitFor("lee", 2, 30*time.Minute)
		}, []uint64{3, 1, 2, 4}},
		{"an interactive run passes a sweep only with a short time limit", func(l *lab) {
			l.submitFor("bob", 2, 8*time.Hour)
			l.submitFor("ana", 1, 0, interactive)
			l.submitFor("kim", 1, time.Hour, interactive)
		}, []uint64{4, 1, 3, 2}},
		{"a program that always takes minutes counts as short, with or without a time limit", func(l *lab) {
			l.ok(&fsm.SetScheduling{Order: fsm.OrderShortest})
			for range 3 {
				l.runFor(l.submitFor("ana", 1, 0), 10*time.Minute)
			}
			l.submitFor("bob", 1, 2*time.Hour)
			l.submitFor("ana", 1, 100*time.Hour)
			l.submitFor("ana", 1, 0)
		}, []uint64{5, 6, 4}},
		{"a program whose runs differ widely says nothing about the next", func(l *lab) {
			l.ok(&fsm.SetScheduling{Order: fsm.OrderShortest})
			for _, ran := range []time.Duration{time.Minute, time.Minute, 10 * time.Hour} {
				l.runFor(l.submitFor("ana", 1, 0), ran)
			}
			l.submitFor("ana", 1, 0)
			l.submitFor("ana", 1, 4*time.Hour)
			l.submitFor("bob", 1, 2*time.Hour)
		}, []uint64{6, 5, 4}},
		{"what was moved to the top stays before later ones", func(l *lab) {
			l.submitFor("ana", 2, 8*time.Hour)
			l.ok(l.state.View().Move([]uint64{2}, fsm.Top, 0))
			l.submitFor("bob", 1, time.Minute)
		}, []uint64{2, 3, 1}},
		{"a long run gains nothing against others from the place of a short one", func(l *lab) {
			l.submitFor("ana", 1, time.Minute)
			l.submitFor("ana", 1, 8*time.Hour)
			l.submitFor("bob", 1, 2*time.Hour)
			move := l.state.View().Move([]uint64{2}, fsm.Top, 0)
			move.Own = true
			l.ok(move)
		}, []uint64{3, 2, 1}},
	} {
		l := foundedAs(t, fsm.Newest)
		if c.play(l); !slices.Equal(l.order(), c.want) {
			t.Errorf("%s: the queue is %v, want %v", c.story, l.order(), c.want)
		}
	}
}

// Whatever ran before and whoever else waits, no time limit puts a run further back than none.
func TestOmittingTheTimeLimitGainsNothing(t *testing.T) {
	type run struct {
		user        string
		times       int
		limit, wait time.Duration
	}
	lengths := rapid.SampledFrom([]time.Duration{time.Second, 10 * time.Minute, time.Hour, 20 * time.Hour, 40 * time.Hour, 500 * time.Hour})
	runs := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) run {
		return run{
			user: rapid.SampledFrom([]string{"ana", "ana", "bob", "kim"}).Draw(t, "user"), times: rapid.IntRange(1, 2).Draw(t, "times"),
			limit: lengths.Draw(t, "limit") * time.Duration(rapid.IntRange(0, 2).Draw(t, "factor")), wait: lengths.Draw(t, "wait"),
		}
	}), 0, 8)
	rapid.Check(t, func(t *rapid.T) {
		earlier := runs.Draw(t, "earlier")
		others := runs.Draw(t, "others")
		usual := lengths.Draw(t, "usual")
		consistent, interactive := rapid.Bool().Draw(t, "consistent"), rapid.Bool().Draw(t, "interactive")
		resumable := !interactive && rapid.Bool().Draw(t, "resumable")
		position := func(limit time.Duration) int {
			l := foundedAs(t, fsm.Newest)
			for _, r := range earlier {
				if consistent {
					r.user = "ana"
					r.wait = usual
				}
				l.runFor(l.submitFor(r.user, 1, r.limit), r.wait)
			}
			id := l.submitFor("ana", 1, limit, func(s *fsm.Spec) {
				s.Interactive = interactive
				s.Resumable = &resumable
			})
			for _, r := range others {
				l.now = l.now.Add(r.wait)
				l.submitFor(r.user, r.times, r.limit)
			}
			return l.state.View().Position(id)
		}
		limit := lengths.Draw(t, "limit")
		if with, without := position(limit), position(0); with > without {
			t.Fatalf("position %d with a limit of %s, and %d without", with, limit, without)
		}
	})
}

// Regardless of the computed order and earlier moves, a move changes the visible order as it would
// change a plain list.
func TestMovesWorkOnTheOrderThatPeopleSee(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := foundedAs(t, fsm.Newest)
		own := rapid.Bool().Draw(t, "own")
		for range 12 {
			l.submitFor(rapid.SampledFrom([]string{"ana", "bob", "kim"}).Draw(t, "user"), rapid.IntRange(1, 2).Draw(t, "times"), time.Duration(rapid.IntRange(0, 4).Draw(t, "hours"))*time.Hour)
			owner := l.experiment(rapid.SampledFrom(l.order()).Draw(t, "whose")).User
			line := func() []uint64 {
				return slices.DeleteFunc(l.order(), func(x uint64) bool { return own && l.experiment(x).User != owner })
			}
			before := line()
			ids := rapid.SliceOfNDistinct(rapid.SampledFrom(before), 1, min(3, len(before)), rapid.ID).Draw(t, "moved")
			moved := slices.DeleteFunc(line(), func(x uint64) bool { return !slices.Contains(ids, x) })
			rest := slices.DeleteFunc(line(), func(x uint64) bool { return slices.Contains(ids, x) })
			aheadOfFirst := slices.Index(before, moved[0])
			aheadOfLast := slices.Index(before, moved[len(moved)-1]) - len(moved) + 1
			to := rapid.SampledFrom([]fsm.Where{fsm.Up, fsm.Down, fsm.Top, fsm.Bottom}).Draw(t, "to")
			at := map[fsm.Where]int{fsm.Up: max(0, aheadOfFirst-1), fsm.Down: min(len(rest), aheadOfLast+1), fsm.Bottom: len(rest)}[to]
			move := l.state.View().Move(ids, to, 0)
			move.Own = own
			l.do(move)
			if want := slices.Insert(rest, at, moved...); !slices.Equal(line(), want) {
				t.Fatalf("%v %s in %v leads to %v, want %v", ids, to, move.Queue, line(), want)
			}
		}
	})
}

func TestARepeatedMoveIsAnsweredAsBefore(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	for range 2 {
		l.submitFor("ana", 3, 0)
		if r := l.apply(fsm.Entry{By: "ana", Key: "k", Command: l.state.View().Move([]uint64{3}, fsm.Up, 0)}); !slices.Equal(r.Overtaken, []uint64{2}) {
			t.Errorf("%+v", r)
		}
	}
}

func TestPositionsFollowTheQueue(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	l.submitFor("ana", 3, 0)
	before := l.state.View()
	if before.Position(2) != 2 {
		t.Errorf("the second of three stands at %d", before.Position(2))
	}
	l.submitFor("bob", 2, 0)
	l.ok(&fsm.Hold{Experiments: []uint64{3}})
	for id, want := range []int{0, 1, 3, 0, 2, 4, 0} {
		if got := l.state.View().Position(uint64(id)); got != want {
			t.Errorf("experiment %d stands at %d in %v", id, got, l.order())
		}
	}
	if before.Position(2) != 2 {
		t.Error("an earlier view has changed")
	}
}
