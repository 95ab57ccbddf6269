package leader

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// explore plays seeds on all cores and gives the first overlap, and how many attempts took over from an expired one.
func explore(seeds int, r rules) (overlap string, takeovers int) {
	var next, taken atomic.Int64
	var found atomic.Pointer[string]
	var g sync.WaitGroup
	for range 4 {
		g.Go(func() {
			for found.Load() == nil {
				seed := next.Add(1)
				if seed > int64(seeds) {
					return
				}
				s := newSim(uint64(seed), r)
				if o := s.run(); o != "" {
					o = fmt.Sprintf("seed %d: %s", seed, o)
					found.CompareAndSwap(nil, &o)
				}
				for _, t := range s.tries[min(1, len(s.tries)):] {
					if !slices.ContainsFunc(t.parts, func(p *share) bool { return !p.launched }) {
						taken.Add(1)
					}
				}
			}
		})
	}
	g.Wait()
	if o := found.Load(); o != nil {
		overlap = *o
	}
	return overlap, int(taken.Load())
}

func TestNoTwoAttemptsExecute(t *testing.T) {
	seeds := 100
	if needs.All() {
		seeds = 10_000 / slowdown
	}
	overlap, takeovers := explore(seeds, rules{})
	if overlap != "" {
		t.Fatal(overlap)
	}
	if takeovers < seeds/2 {
		t.Errorf("only %d attempts took over in %d seeds: nothing was tested, or nothing goes on after a loss", takeovers, seeds)
	}
	t.Logf("%d seeds, %d takeovers", seeds, takeovers)
}

// Every rule is needed.
func TestEachRuleIsNeeded(t *testing.T) {
	needs.Slow(t)
	for _, c := range []struct {
		name string
		off  rules
	}{
		{"an answer without a commit (L4)", rules{noCommit: true}},
		{"no mark while an Expire is under way (L5)", rules{noMark: true}},
		{"an Expire of an older leader epoch", rules{noEpoch: true}},
		{"a lease that counts from the answer (L6)", rules{noSent: true}},
		{"no margin for clocks and freezing (L5)", rules{noWait: true}},
		{"a gang that ends with its first part (L12)", rules{noWhole: true}},
		{"a part that does not wait for the others", rules{noGather: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			overlap, _ := explore(20_000, c.off)
			if overlap == "" {
				t.Fatal("no overlap was found: the simulation would not see a broken protocol")
			}
			t.Log(overlap)
		})
	}
}
