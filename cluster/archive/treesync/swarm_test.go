//go:build full

package treesync

import (
	"strconv"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
)

// flow is a simulated connection. Machine 0 is the origin.
type flow struct {
	from, to int
	*source
	arrived float64 // bytes of the first outstanding piece
}

// simulate returns the simulated time in which receivers fetch a tree from one origin, and the
// number of pieces that the origin sends. Each link carries rate bytes per second in each
// direction, split evenly among its flows.
func simulate(pieces, receivers int, rate float64) (took time.Duration, fromOrigin int) {
	const step = 5 * time.Millisecond
	start := time.Unix(0, 0)
	plans := make([]*plan, 1+receivers)
	origin := newTransfer()
	var flows []*flow
	for to := 1; to <= receivers; to++ {
		var all []int
		plans[to], all = testPlan(pieces, uint64(to))
		for from := range plans {
			if from != to {
				flows = append(flows, &flow{from: from, to: to, source: plans[to].add(all, discard, start)})
			}
			all = nil
		}
	}
	for missing := pieces * receivers; missing > 0 && took < time.Hour; took += step {
		now := start.Add(took)
		for _, p := range plans[1:] {
			p.expire(now, func(string) bool { return true })
			p.dispatch(now)
		}
		up, down := make([]int, len(plans)), make([]int, len(plans))
		var active []*flow
		for _, f := range flows {
			if len(f.queue) == 0 {
				continue
			}
			if r := f.queue[0]; f.from == 0 && f.arrived == 0 {
				if first := origin.hand(r.Piece, &link{node: strconv.Itoa(f.to)}); first != "" && !r.noReferral {
					plans[f.to].refer(f.source, first, now)
					continue
				}
			}
			active = append(active, f)
			up[f.from]++
			down[f.to]++
		}
		for _, f := range active {
			f.arrived += rate * step.Seconds() / float64(max(up[f.from], down[f.to]))
			f.heard = now
			if f.arrived < trees.PieceSize {
				continue
			}
			if f.arrived = 0; f.from == 0 {
				fromOrigin++
			}
			w, needed := plans[f.to].received(f.source, now)
			if !needed {
				continue
			}
			missing--
			for _, other := range flows {
				if other.from == f.to {
					plans[other.to].offer(other.source, []int{w.Piece}, now)
				}
			}
		}
	}
	return took, fromOrigin
}

func TestFiveReceiversTakeLittleLongerThanOne(t *testing.T) {
	for _, pieces := range []int{60, 700} {
		one, _ := simulate(pieces, 1, 25e6)
		five, sent := simulate(pieces, 5, 25e6)
		ratio := five.Seconds() / one.Seconds()
		t.Logf("%d pieces: %.2f times as long; the origin sent %d", pieces, ratio, sent)
		if ratio > 1.4 || sent > pieces*13/10 {
			t.Errorf("%d pieces: want at most 1.4 times as long, and 1.3 copies", pieces)
		}
	}
}
