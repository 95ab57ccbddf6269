package search

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm"
)

func choices(n int) []json.RawMessage { return make([]json.RawMessage, n) }

// explore runs a search over a function, one trial at a time.
func explore(s fsm.Search, seed uint64, score func(fsm.Point) float64) []tried {
	s.Seed = &seed
	sampler := &Sampler{search: &s, goal: fsm.Min}
	for i := range s.Trials {
		p := sampler.Next(i)
		sampler.tried = sampler.tried[:i]
		sampler.note(p, score(p), true)
	}
	return sampler.tried
}

func bowl(method fsm.SearchMethod) (fsm.Search, func(fsm.Point) float64) {
	s := fsm.Search{Method: method, Trials: 40, Ranges: []fsm.Range{{Min: 1e-6, Max: 1, Log: true}, {Min: 0, Max: 1}, {Choices: choices(3)}}}
	return s, func(p fsm.Point) float64 {
		if p[0] > 0.3 {
			return math.NaN() // the trial diverges
		}
		x := math.Log10(p[0]) + 2
		y := p[1] - 0.2
		return x*x + 10*y*y + math.Abs(p[2]-1)
	}
}

func TestTheModelFindsBetterValuesThanChance(t *testing.T) {
	median := map[fsm.SearchMethod]float64{}
	for _, method := range []fsm.SearchMethod{fsm.SearchTPE, fsm.SearchRandom} {
		var best []float64
		for seed := range uint64(31) {
			s, score := bowl(method)
			best = append(best, slices.MinFunc(explore(s, seed, score), func(a, b tried) int { return compare(fsm.Min, a.score, b.score) }).score)
		}
		slices.Sort(best)
		median[method] = best[len(best)/2]
	}
	t.Logf("median distance from the optimum after 40 trials: %v", median)
	if median[fsm.SearchTPE] > median[fsm.SearchRandom]/3 {
		t.Error("the model is not three times as near")
	}
}

func TestASeedFixesTheValues(t *testing.T) {
	s, score := bowl(fsm.SearchTPE)
	same := func(a, b tried) bool { return slices.Equal(a.point, b.point) }
	first := explore(s, 1, score)
	if !slices.EqualFunc(first, explore(s, 1, score), same) || slices.EqualFunc(first, explore(s, 2, score), same) {
		t.Error("the values do not follow from the seed alone")
	}
}

func TestRandomValuesCoverTheirRange(t *testing.T) {
	s := fsm.Search{Method: fsm.SearchRandom, Trials: 900, Ranges: []fsm.Range{{Min: 1e-4, Max: 0.1, Log: true}, {Min: 1, Max: 3, Step: 1, Integer: true}, {Min: -0.3, Max: 0.35, Step: 0.1}, {Max: 1}}}
	counts := map[string]int{}
	for _, x := range explore(s, 1, func(fsm.Point) float64 { return 0 }) {
		if x.point[0] < 1e-3 {
			counts["lowest decade"]++
		}
		counts[string(s.Ranges[1].Value(x.point[1]))]++
		if text := string(s.Ranges[2].Value(x.point[2])); !slices.Contains(strings.Fields("-0.3 -0.2 -0.1 0.0 0.1 0.2 0.3"), text) {
			t.Fatalf("%s is no step", text)
		}
		if text := s.Ranges[0].Value(x.point[0]); len(text) > len("0.000123") {
			t.Fatalf("%s has digits that make no difference", text)
		}
	}
	for _, third := range []string{"lowest decade", "1", "2", "3"} {
		if n := counts[third]; n < 250 || n > 350 {
			t.Errorf("%s: %d of 900", third, n)
		}
	}
}

func TestValuesLieInTheirRangesAndDoNotRepeat(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := fsm.Search{Method: rapid.SampledFrom([]fsm.SearchMethod{fsm.SearchTPE, fsm.SearchRandom}).Draw(t, "method")}
		for range rapid.IntRange(1, 3).Draw(t, "ranges") {
			r := fsm.Range{Min: rapid.Float64Range(-1e14, 1e14).Draw(t, "min")}
			switch n := rapid.IntRange(1, 4).Draw(t, "steps"); rapid.IntRange(0, 3).Draw(t, "kind") {
			case 0:
				r = fsm.Range{Choices: choices(n)}
			case 1:
				r.Min = math.Round(r.Min)
				r.Step = 3
				r.Integer = true
				r.Max = r.Min + float64(3*n+1)
			case 2:
				r.Min = math.Round(math.Mod(r.Min, 50)) / 10
				r.Step = 0.1
				r.Max = r.Min + float64(n)/10
			default:
				r.Max = r.Min + rapid.Float64Range(max(1e-9, math.Abs(r.Min)/1e6), 1e14).Draw(t, "width")
			}
			r.Log = r.Min > 0 && rapid.Bool().Draw(t, "log")
			s.Ranges = append(s.Ranges, r)
		}
		s.Trials = int(min(s.Size(), 16))
		seen := map[string]bool{}
		for _, x := range explore(s, rapid.Uint64().Draw(t, "seed"), func(p fsm.Point) float64 { return p[0] }) {
			if !s.Has(x.point) || seen[key(x.point)] {
				t.Fatalf("%v is outside of %+v, or came before", x.point, s.Ranges)
			}
			seen[key(x.point)] = true
		}
	})
}

func TestAnExtendedSearchLearnsAndDoesNotRepeat(t *testing.T) {
	s := fsm.Search{Method: fsm.SearchTPE, Trials: 1000, Added: 992, Ranges: []fsm.Range{{Key: "x", Min: 1, Max: 9}}}
	if n := RandomTrials(&s); n != 4 {
		t.Errorf("%d random trials, want the 4 of the original search", n)
	}
	// There are more trials than rounded values.
	s.Method = fsm.SearchRandom
	seen := map[string]bool{}
	for _, x := range explore(s, 1, func(p fsm.Point) float64 { return p[0] }) {
		if !s.Has(x.point) || seen[key(x.point)] {
			t.Fatalf("%v is out of range or repeated", x.point)
		}
		seen[key(x.point)] = true
	}
}

func TestWhoIsStopped(t *testing.T) {
	nan := math.NaN()
	for _, c := range []struct {
		rule   fsm.StopRule
		goal   fsm.Goal
		own    float64
		others []float64
		want   string
	}{
		{fsm.StopHalving, fsm.Max, 0.1, []float64{0.9}, ""},
		{fsm.StopHalving, fsm.Max, 0.9, []float64{0.9, 0.9}, ""},
		{fsm.StopHalving, fsm.Max, 0.8, []float64{0.1, 0.9, 0.2}, ""},
		{fsm.StopHalving, fsm.Max, 0.8, []float64{0.1, 0.80001}, "at step 6, its best m was 0.8 (rank 2 of 3 trials); successive halving keeps the top 1, with 0.80001 or better"},
		{fsm.StopHalving, fsm.Min, 0.8, []float64{0.9, nan}, ""},
		{fsm.StopMedian, fsm.Min, 2, []float64{1, 3}, ""},
		{fsm.StopMedian, fsm.Min, 2.5, []float64{3, 1, 2}, "at step 6, its best m was 2.5 (rank 3 of 4 trials); the median of the others is 2"},
		{fsm.StopMedian, fsm.Min, 2.5, []float64{nan, 1, nan}, ""},
		{fsm.StopMedian, fsm.Min, nan, []float64{nan}, ""},
		{fsm.StopMedian, fsm.Min, nan, []float64{7}, "at step 6, its m was NaN, while 1 other trial has a value"},
	} {
		s := &fsm.Search{Stop: c.rule, Goal: c.goal, Metric: "m", Factor: 3}
		if got := Judge(s, fsm.Check{Step: 6, Best: fsm.Real(c.own)}, c.others).String(); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
	halving, median := &fsm.Search{Stop: fsm.StopHalving, FirstCheck: 2, Factor: 3}, &fsm.Search{Stop: fsm.StopMedian, FirstCheck: 2}
	if got := []int{Reached(halving, 1), Reached(halving, 17), Reached(halving, 18), Reached(median, 7), Reached(median, 1e9)}; !slices.Equal(got, []int{0, 2, 3, 3, fsm.MaxChecks}) {
		t.Errorf("checks reached: %v", got)
	}
}
