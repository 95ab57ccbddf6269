package analysis

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestWelch(t *testing.T) {
	for _, c := range []struct {
		a, b []float64
		want float64
	}{
		// Student's distribution has a closed form for one and two degrees of freedom.
		{[]float64{0, 2}, []float64{4, 4, 4}, 1 - 2*math.Atan(3)/math.Pi},
		{[]float64{0, 2}, []float64{4, 6}, 1 - math.Sqrt(0.8)},
		{[]float64{1, 1}, []float64{2, 2}, 0},
		{[]float64{1, 1}, []float64{1, 1}, 1},
		{[]float64{1, 1e300}, []float64{1, 2}, 1},
		{[]float64{1, math.Inf(1)}, []float64{1, 2}, 1},
	} {
		got := welch([2]api.Spread{SpreadOf(c.a), SpreadOf(c.b)})
		if math.IsNaN(got) || math.Abs(got-c.want) > 1e-9 {
			t.Errorf("%v against %v: p is %v, want %v", c.a, c.b, got, c.want)
		}
	}
}

func upTo(key string, n int) axis {
	a := axis{key: key}
	for i := range n {
		a.values = append(a.values, float64(i))
	}
	return a
}

func TestVerdictUsesTheSizeOfTheDifference(t *testing.T) {
	nan := math.NaN()
	for _, c := range []struct {
		name    string
		results [][]float64 // by level and seed
		want    string
	}{
		{"wide gap", [][]float64{{0.859, 0.861, 0.863}, {0.558, 0.564, 0.570}}, matters},
		{"same ranks, narrow gap", [][]float64{{0.61, 0.62, 0.9}, {0.3, 0.59, 0.6}}, unclear},
		{"two seeds", [][]float64{{0.859, 0.863}, {0.558, 0.570}}, matters},
		{"no variance", [][]float64{{0.9, 0.9}, {0.1, 0.1}}, matters},
		{"stuck at chance", [][]float64{{0.85, 0.86, 0.87}, {0.1, 0.1, 0.1}}, matters},
		{"all equal", [][]float64{{0.1, 0.1, 0.1}, {0.1, 0.1, 0.1}}, unknown},
		{"equal means", [][]float64{{0.1, 0.9}, {0.4, 0.6}}, unclear},
		{"a worse seed diverged", [][]float64{{0.859, 0.861, 0.863}, {0.558, nan, 0.570}}, matters},
		// If half of all runs diverge, three of six fall on one level in a tenth of the sweeps.
		{"three seeds diverged", [][]float64{{0.859, 0.861, 0.863}, {nan, nan, nan}}, unclear},
		{"five seeds diverged", [][]float64{{0.85, 0.86, 0.87, 0.88, 0.89}, {nan, nan, nan, nan, nan}}, matters},
		{"a third level diverged", [][]float64{{0.859, 0.863}, {0.558, 0.570}, {nan, nan}}, matters},
		{"a third level exploded", [][]float64{{0.859, 0.863}, {0.560, 0.564}, {-10, -1e4}}, matters},
	} {
		result := func(p point) float64 { return c.results[int(p["lr"])][int(p["seed"])] }
		trials := grid(result, upTo("lr", len(c.results)), upTo("seed", len(c.results[0])))
		for i := range trials {
			trials[i].ID = 1 // one run may contain all trainings
		}
		if e := analyze(trials).Effects[0]; e.Verdict != c.want {
			t.Errorf("%s: %s with the share %v, want %s", c.name, e.Verdict, e.Share, c.want)
		}
	}
}

func TestRerunsAreNoSeeds(t *testing.T) {
	rerun := Trial{Outcome: Completed, Value: 0.8, Settings: []fsm.Param{number("seed", 1)}}
	table := NewTable([]Trial{rerun, rerun})
	if n := table.sample(table.all()).Outcomes.Completed; n != 1 {
		t.Errorf("the sample has %d results, want 1", n)
	}
}

// TestErrorRates simulates sweeps in which the first value of a is better by some standard
// deviations. With -v, it prints the table in DESIGN.md.
func TestErrorRates(t *testing.T) {
	needs.Slow(t)
	const sweeps = 200
	for _, c := range []struct {
		name           string
		levels, others int
		quiet          float64 // the noise at the other values of a
		diverging      float64
	}{
		{"2 values", 2, 1, 1, 0},
		{"4 values", 4, 1, 1, 0},
		{"2 × 3 values", 2, 3, 1, 0},
		{"deviations 5:1", 2, 1, 0.2, 0},
		{"one deviation 0", 2, 1, 0, 0},
		{"10% diverge", 2, 1, 1, 0.1},
	} {
		random := rand.New(rand.NewPCG(1, 2))
		row := "| " + c.name
		for _, seeds := range []int{2, 3, 5} {
			percent := func(gap float64) map[string]float64 {
				result := func(p point) float64 {
					switch {
					case random.Float64() < c.diverging:
						return math.NaN()
					case p["a"] == 0:
						return 5*p["b"] + gap + random.NormFloat64()
					}
					return 5*p["b"] + c.quiet*random.NormFloat64()
				}
				verdicts := map[string]float64{}
				for range sweeps {
					trials := grid(result, upTo("a", c.levels), upTo("b", c.others), upTo("seed", seeds))
					verdicts[effect(t, analyze(trials), "a").Verdict] += 100.0 / sweeps
				}
				return verdicts
			}
			none := percent(0)
			small := percent(3)
			large := percent(30)
			row += fmt.Sprintf(" | %.0f / %.0f / %.0f", none[matters], 100-small[matters], 100-large[matters])
			missesLarge := c.diverging == 0 && large[matters] < 90
			missesSmall := seeds == 5 && small[matters] < 80
			denies := small[little]+large[little] > 1
			if none[matters] > 10 || missesLarge || missesSmall || denies {
				t.Errorf("%s, %d seeds: no effect %v, small %v, large %v", c.name, seeds, none, small, large)
			}
		}
		t.Log(row + " |")
	}
}
