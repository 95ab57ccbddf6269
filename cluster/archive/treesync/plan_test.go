//go:build full

package treesync

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/cluster/archive/trees"
)

func testPlan(pieces int, seed uint64) (p *plan, all []int) {
	var missing []trees.Want
	for i := range pieces {
		missing, all = append(missing, trees.Want{Piece: i, Bytes: trees.PieceSize}), append(all, i)
	}
	return newPlan(pieces, missing, rand.New(rand.NewPCG(seed, 0)), 30*time.Second), all
}

func discard(request) {}

// After any history of failures, one healthy seed completes the tree.
func TestPlanLosesNoPiece(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, all := testPlan(rapid.IntRange(1, 20).Draw(t, "pieces"), rapid.Uint64().Draw(t, "seed"))
		now := time.Unix(0, 0)
		stored := map[int]bool{}
		some := rapid.SliceOfDistinct(rapid.SampledFrom(all), rapid.ID)
		receive := func(s *source, valid bool) {
			w, needed := p.received(s, now)
			switch {
			case needed && stored[w.Piece]:
				t.Fatalf("piece %d is stored twice", w.Piece)
			case needed && valid:
				stored[w.Piece] = true
			case needed:
				p.rejected(w.Piece)
			}
		}
		for _, event := range rapid.SliceOfN(rapid.IntRange(0, 7), 0, 100).Draw(t, "events") {
			if len(p.sources) == 0 {
				event %= 2
			}
			var s *source
			if event > 1 {
				s = p.sources[rapid.IntRange(0, len(p.sources)-1).Draw(t, "source")]
			}
			switch {
			case event == 0:
				p.add(all, discard, now)
			case event == 1:
				p.add(some.Draw(t, "has"), discard, now)
			case event == 2:
				p.remove(s)
			case event == 3:
				p.offer(s, some.Draw(t, "offered"), now)
			case event == 4 || len(s.queue) == 0:
				now = now.Add(2 * time.Second)
			case event == 5 && !s.queue[0].noReferral:
				p.refer(s, "other", now)
			default:
				receive(s, event == 7)
			}
			p.expire(now, func(string) bool { return true })
			p.dispatch(now)
			for _, s := range p.sources {
				if slices.ContainsFunc(s.queue, func(r request) bool { return !s.seed && !s.has[r.Piece] }) {
					t.Fatal("a source was asked for a piece that it lacks")
				}
			}
		}
		for len(p.sources) > 0 {
			p.remove(p.sources[0])
		}
		seed := p.add(all, discard, now)
		for range len(all) + 1 {
			now = now.Add(time.Minute)
			p.expire(now, func(string) bool { return true })
			if p.dispatch(now); len(seed.queue) > 0 {
				receive(seed, true)
			}
		}
		if len(stored) != len(all) {
			t.Fatalf("stored %d of %d pieces", len(stored), len(all))
		}
	})
}

func TestReferredPieceComesFromItsReceiver(t *testing.T) {
	for _, reachable := range []bool{true, false} {
		p, all := testPlan(1, 1)
		now := time.Unix(0, 0)
		seed, other := p.add(all, discard, now), p.add(nil, discard, now)
		p.dispatch(now)
		p.refer(seed, "other", now)
		p.expire(now, func(string) bool { return reachable })
		p.dispatch(now)
		p.offer(other, all, now)
		p.dispatch(now)
		asked := other
		spared := seed
		if !reachable {
			asked = seed
			spared = other
		}
		if len(asked.queue) != 1 || !asked.queue[0].noReferral || len(spared.queue) != 0 {
			t.Errorf("reachable=%v: the seed has requests %v and the receiver %v", reachable, seed.queue, other.queue)
		}
	}
}

func TestOnlyASlowSourceIsDuplicated(t *testing.T) {
	p, all := testPlan(1, 1)
	now := time.Unix(0, 0)
	p.add(all, discard, now)
	p.dispatch(now)
	idle := p.add(all, discard, now)
	if p.dispatch(now.Add(2 * time.Second)); len(idle.queue) != 0 {
		t.Error("a request was duplicated after 2 s")
	}
	if p.dispatch(now.Add(4 * time.Second)); len(idle.queue) != 1 {
		t.Error("a request was not duplicated after 4 s")
	}
}
