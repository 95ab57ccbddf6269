package analysis

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func highest() *api.Ranking { return &api.Ranking{Metric: "val_acc", Goal: "max"} }

type axis struct {
	key    string
	values []float64
}

type point map[string]float64

// grid returns a trial for each combination. A NaN result marks a trial that diverged.
func grid(result func(point) float64, axes ...axis) []Trial {
	n := 1
	for _, a := range axes {
		n *= len(a.values)
	}
	trials := make([]Trial, n)
	for i := range trials {
		p := point{}
		rest := i
		for _, a := range axes {
			p[a.key] = a.values[rest%len(a.values)]
			rest = rest / len(a.values)
			trials[i].Settings = append(trials[i].Settings, number(a.key, p[a.key]))
		}
		trials[i].ID = uint64(i + 1)
		trials[i].Value = result(p)
		trials[i].Outcome = Completed
		if math.IsNaN(trials[i].Value) {
			trials[i].Outcome = Diverged
		}
	}
	return trials
}

func number(key string, v float64) fsm.Param {
	return fsm.Param{Key: key, Value: fmt.Append(nil, v)}
}

func analyze(trials []Trial) api.Analysis { return NewTable(trials).Analyze(highest()) }

// peak decreases with the distance from the best value, measured in decades.
func peak(v, best float64) float64 { return 0.95 - 0.1*math.Pow(math.Log10(v/best), 2) }

func rates() axis { return axis{"lr", []float64{0.0003, 0.001, 0.003, 0.01, 0.03}} }
func seeds() axis { return axis{"seed", []float64{1, 2, 3}} }

func effect(t *testing.T, a api.Analysis, key string) api.Effect {
	t.Helper()
	i := slices.IndexFunc(a.Effects, func(e api.Effect) bool { return e.Key == key })
	if i < 0 {
		t.Fatalf("no effect of %s in %+v", key, a.Effects)
	}
	return a.Effects[i]
}

func wantSet(t *testing.T, a api.Analysis, kind, set string) {
	t.Helper()
	if a.Next == nil || a.Next.Kind != kind || strings.Join(a.Next.Set, " ") != set {
		t.Errorf("next is %+v, want %s with %s", a.Next, kind, set)
	}
}

func TestGridFindsTheLearningRate(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	trials := grid(func(p point) float64 { return peak(p["lr"], 0.003) + 0.004*random.NormFloat64() },
		rates(), axis{"wd", []float64{0, 0.0001, 0.001, 0.01}}, axis{"batch", []float64{16, 32, 64, 128, 256}}, seeds())
	a := analyze(trials)
	if lr := a.Effects[0]; lr.Key != "lr" || lr.Verdict != matters || lr.Low < 0.7 || lr.Low > lr.Share || lr.Share > lr.High || !lr.Log || lr.Levels[2].Outcomes.Completed != 60 {
		t.Errorf("the first effect is %+v", lr)
	}
	if wd := effect(t, a, "wd"); wd.Verdict != little || len(a.Effects) != 3 {
		t.Errorf("wd does nothing and seed is no setting, but the effects are %+v", a.Effects)
	}
	if g := a.Groups[0]; string(g.Settings[0].Value) != "0.003" || g.Outcomes.Completed != 3 || len(g.Settings) != 3 || !a.Tied {
		t.Errorf("the best group is %+v, tied %v", g, a.Tied)
	}
	wantSet(t, a, "refine", "lr=[0.0014, 0.0021, 0.003, 0.0045, 0.0067] seed=[1, 2, 3]")
	if a.Next.Count != 15 || a.Next.Experiment != a.Groups[0].Best {
		t.Errorf("next is %+v", a.Next)
	}
	if !reflect.DeepEqual(a, analyze(trials)) {
		t.Error("the same trials gave another analysis")
	}
}

func TestMeanAndDeviationOverSeeds(t *testing.T) {
	// The best single run has lr 2, but the best mean has lr 1.
	values := map[[2]float64]float64{{1, 1}: 0.80, {1, 2}: 0.82, {1, 3}: 0.84, {2, 1}: 0.90, {2, 2}: 0.60, {2, 3}: 0.60}
	trials := grid(func(p point) float64 { return values[[2]float64{p["lr"], p["seed"]}] }, axis{"lr", []float64{1, 2}}, seeds())
	g := analyze(trials).Groups[0]
	if math.Abs(float64(g.Mean)-0.82) > 1e-12 || math.Abs(float64(g.Deviation)-0.02) > 1e-12 || g.Best != 5 {
		t.Errorf("the best group is %+v", g)
	}
	if g = NewTable(trials).Analyze(&api.Ranking{Goal: "min"}).Groups[0]; math.Abs(float64(g.Mean)-0.7) > 1e-12 {
		t.Errorf("when less is better, the best group is %+v", g)
	}
}

func TestNextValues(t *testing.T) {
	for _, c := range []struct {
		name      string
		values    []float64
		best      float64
		kind, set string
	}{
		{"highest rate", []float64{0.0001, 0.001, 0.01}, 0.01, "extend", "x=[0.0032, 0.01, 0.1, 1.0]"},
		{"lowest rate", []float64{0.0001, 0.001, 0.01}, 0.0001, "extend", "x=[0.000001, 0.00001, 0.0001, 0.00032]"},
		{"dropout stays above zero", []float64{0.1, 0.3, 0.5}, 0.1, "extend", "x=[0.025, 0.05, 0.1, 0.2]"},
		{"momentum stays below one", []float64{0.8, 0.9, 0.99}, 0.99, "extend", "x=[0.945, 0.99, 0.995, 0.998]"},
		{"zero is no edge", []float64{0, 0.001, 0.01, 0.1}, 0, "refine", "x=[0.0, 0.000046, 0.00022]"},
		{"batch sizes stay powers of two", []float64{32, 64, 128}, 128, "extend", "x=[128, 256, 512]"},
		{"whole numbers stay whole", []float64{10, 20, 30}, 20, "refine", "x=[13, 17, 20, 23, 27]"},
		{"nothing lies between", []float64{32, 64, 128}, 64, "", ""},
		{"one layer is the least", []float64{1, 2, 3}, 1, "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := analyze(grid(func(p point) float64 { return -math.Abs(p["x"] - c.best) }, axis{"x", c.values}))
			if a.Effects[0].Verdict != unknown || a.Unexplained != nil {
				t.Errorf("one result for each value cannot tell an effect from noise: %+v", a.Effects[0])
			}
			if c.kind != "" {
				wantSet(t, a, c.kind, c.set)
			} else if a.Next != nil {
				t.Errorf("next is %+v, want none", a.Next)
			}
		})
	}
}

func TestASecondSettingIsVariedOnlyWhereTheSweepWasLarge(t *testing.T) {
	result := func(p point) float64 { return peak(p["lr"], 0.003) + p["dropout"]/20 + p["seed"]/1e4 }
	three := axis{"lr", []float64{0.001, 0.003, 0.01}}
	wantSet(t, analyze(grid(result, rates(), axis{"dropout", []float64{0.1, 0.2, 0.3}}, seeds())), "extend", "lr=[0.0017, 0.003, 0.0055] dropout=[0.25, 0.3, 0.4, 0.5] seed=[1, 2, 3]")
	wantSet(t, analyze(grid(result, three, axis{"dropout", []float64{0.1, 0.2}}, seeds())), "refine", "lr=[0.0014, 0.0021, 0.003, 0.0045, 0.0067] seed=[1, 2, 3]")
}

func TestDivergedRunsCountAgainstTheirSettings(t *testing.T) {
	// The only seed that does not diverge at lr 0.03 has the best value overall.
	a := analyze(grid(func(p point) float64 {
		if p["lr"] == 0.03 && p["seed"] > 1 {
			return math.NaN()
		}
		return peak(p["lr"], 0.03) + p["seed"]/1000
	}, rates(), axis{"seed", []float64{1, 2, 3, 4, 5}}))
	last := a.Groups[len(a.Groups)-1]
	if string(a.Groups[0].Settings[0].Value) != "0.01" || last.Outcomes != (api.Outcomes{Completed: 1, Diverged: 4}) || a.Outcomes.Diverged != 4 {
		t.Errorf("the groups are %+v", a.Groups)
	}
	if key := a.Next.Keys[0]; key.Edge != "" || slices.Max(key.Values) >= 0.03 {
		t.Errorf("next leads to where runs diverge: %+v", key)
	}
}

func TestUnfinishedRunsAreInNoMean(t *testing.T) {
	trials := grid(func(p point) float64 { return p["seed"] }, axis{"seed", []float64{1, 2, 30, 40, 50}})
	trials[2].Outcome = Stopped
	trials[3].Outcome = Open
	trials[4].Outcome = LeftOut
	if g := analyze(trials).Groups[0]; g.Mean != 1.5 || g.Best != 2 || g.Outcomes != (api.Outcomes{Completed: 2, Stopped: 1, Open: 1, LeftOut: 1, Interrupted: 1}) {
		t.Errorf("the group is %+v", g)
	}
}

// search samples lr from 1e-5 to 1e-1 and dropout from 0 to 0.5, and stops the trials that perform
// badly.
func search(seed uint64, best float64) []Trial {
	random := rand.New(rand.NewPCG(seed, 0))
	trials := make([]Trial, 60)
	for i := range trials {
		lr := math.Pow(10, -5+4*random.Float64())
		x := Trial{ID: uint64(i + 1), Outcome: Completed, Value: peak(lr, best) + 0.003*random.NormFloat64(), Settings: []fsm.Param{number("lr", lr), number("dropout", random.Float64()/2)}}
		if x.Value < 0.8 {
			x.Outcome = Stopped
			x.Value -= 0.1
		}
		trials[i] = x
	}
	return trials
}

func TestSearchWithContinuousValues(t *testing.T) {
	for seed := range uint64(20) {
		a := analyze(search(seed, 0.003))
		lr := a.Effects[0]
		key := a.Next.Keys[0]
		if lr.Key != "lr" || lr.Verdict != matters || !lr.Log || len(lr.Levels) != maxBins || lr.Levels[0].To == nil || lr.Levels[0].Outcomes.Stopped == 0 {
			t.Fatalf("seed %d: the first effect is %+v", seed, lr)
		}
		if low, high := slices.Min(key.Values), slices.Max(key.Values); key.Edge != "" || low > 0.003 || high < 0.003 || high/low > 30 {
			t.Errorf("seed %d: next is %+v", seed, key)
		}
		if key = analyze(search(seed, 0.5)).Next.Keys[0]; key.Edge != "high" || slices.Max(key.Values) < 0.2 {
			t.Errorf("seed %d: the best lies above the range, but next is %+v", seed, key)
		}
	}
}

// The verdict should be wrong about one time in twenty, and the interval should miss about one time
// in ten.
func TestUncertaintyIsHonest(t *testing.T) {
	const tries = 200
	shape := []axis{{"a", []float64{1, 2, 3}}, {"b", []float64{1, 2, 3, 4}}, {"seed", []float64{1, 2}}}
	random := rand.New(rand.NewPCG(5, 5))
	noisy := func(p point) float64 { return p["a"] + random.NormFloat64() }
	many := axis{"seed", make([]float64, 1000)}
	truth := effect(t, analyze(grid(noisy, shape[0], shape[1], many)), "a").Share
	alarms := 0
	covered := 0
	found := 0
	for range tries {
		a := analyze(grid(noisy, shape...))
		if effect(t, a, "b").Verdict == matters {
			alarms++
		}
		e := effect(t, a, "a")
		if e.Low <= truth && truth <= e.High {
			covered++
		}
		if e.Verdict == matters {
			found++
		}
	}
	t.Logf("of %d sweeps: %d false alarms, %d found, %d intervals hold the true share %.2f", tries, alarms, found, covered, truth)
	if alarms > tries/10 || covered < tries*85/100 || found < tries*3/4 {
		t.Error("the uncertainty is not what it claims to be")
	}
}

func TestVerdictsAgreeWithOrderAndIntervals(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		result := func(p point) float64 { return p["hidden"] + p["lr"] + random.NormFloat64() }
		effects := analyze(grid(result, axis{"lr", []float64{1, 2, 3}}, axis{"hidden", []float64{1, 3}})).Effects
		for i, e := range effects {
			if e.Verdict == matters && (e.Low <= 0.005 || (i > 0 && effects[i-1].Verdict != matters)) {
				t.Fatalf("seed %d: %+v", seed, effects)
			}
		}
	}
}

func TestNextValuesAreDistinct(t *testing.T) {
	for seed := range uint64(50) {
		values := analyze(search(seed, 0.03)).Next.Keys[0].Values
		for i := 1; i < len(values); i++ {
			if values[i] < 1.1*values[i-1] {
				t.Errorf("seed %d: %v", seed, values)
			}
		}
	}
}

func TestEqualResultsAreTied(t *testing.T) {
	for limit, want := range map[float64]bool{2: true, 3: false} {
		if a := analyze(grid(func(p point) float64 { return min(p["x"], limit) }, axis{"x", []float64{1, 2, 3}})); a.Tied != want {
			t.Errorf("results up to %v: tied is %v", limit, a.Tied)
		}
	}
}

func TestNoiseAsksForMoreSeeds(t *testing.T) {
	values := []float64{0.5, 0.9, 0.1, 0.2, 0.6, 0.8, 0.7, 0.3, 0.4}
	a := analyze(grid(func(point) float64 {
		defer func() { values = values[1:] }()
		return values[0]
	}, axis{"lr", []float64{0.001, 0.01, 0.1}}, seeds()))
	wantSet(t, a, "repeat", "seed=[4, 5, 6, 7, 8]")
}

func TestSettingsThatChangeTogetherAreOneEffect(t *testing.T) {
	trials := grid(func(p point) float64 { return peak(p["lr"], 0.003) + p["seed"]/1000 }, rates(), seeds())
	for i := range trials {
		trials[i].Settings = append(trials[i].Settings, number("warmup", float64(100*(i%5))), fsm.Param{Key: "run_name", Value: quoted(fmt.Sprint("run", i))})
	}
	if a := analyze(trials); len(a.Effects) != 1 || !slices.Equal(a.Effects[0].With, []string{"warmup"}) || len(a.Groups) != 5 {
		t.Errorf("effects %+v, groups %+v", a.Effects, a.Groups)
	}
}

func TestNumbersAreTheSameHoweverWritten(t *testing.T) {
	var trials []Trial
	for _, text := range []string{`0.001`, `"1e-3"`, `1.0e-3`} {
		trials = append(trials, Trial{Settings: []fsm.Param{{Key: "lr", Value: json.RawMessage(text)}}})
	}
	if table := NewTable(trials); len(table.Keys()) != 0 || string(table.Same()[0].Value) != "0.001" {
		t.Errorf("keys %v, same %v", table.Keys(), table.Same())
	}
}

func TestOptionsOfACommand(t *testing.T) {
	settings, options := WithCommand([]fsm.Param{number("wd", 0)}, strings.Fields("torchrun --standalone train.py --lr 0.1 --bias -1 --wd {wd} {--seed} --out {wd}.pt model.depth=50 --amp --name=실험 -v"))
	got, _ := json.Marshal(api.Params(settings))
	want := `{"wd":0,"standalone":true,"lr":"0.1","bias":"-1","model.depth":"50","amp":true,"name":"실험","command":"torchrun train.py --out {wd}.pt -v"}`
	if string(got) != want || len(options) != 7 {
		t.Errorf("settings %s, options %v", got, options)
	}
	trials := grid(func(p point) float64 { return peak(p["lr"], 0.003) }, rates())
	for i := range trials {
		trials[i].Options = []string{"lr"}
	}
	if next := analyze(trials).Next; next != nil {
		t.Errorf("a rerun cannot change an option of the command, but next is %+v", next)
	}
}

// For any sweep, the analysis can be encoded, and its suggestions are lists of finite, distinct
// values.
func FuzzAnalyze(f *testing.F) {
	for seed := range uint64(200) {
		f.Add(seed, "python train.py --lr=1 a=b")
	}
	f.Fuzz(func(t *testing.T, seed uint64, command string) {
		random := rand.New(rand.NewPCG(seed, 0))
		numbers := []string{"0", "1", "-1", "2", "64", "0.5", "0.999", "1e-300", "1e15", `"1e-3"`, "-0.25"}
		others := []string{"null", `"vit"`, "[1,2]", "true", `"NaN"`, `"inf"`, `"0x10"`}
		trials := make([]Trial, random.IntN(40))
		for i := range trials {
			x := Trial{ID: uint64(i + 1), Value: float64(random.IntN(9)), Outcome: []Outcome{Completed, Completed, Completed, Stopped, Diverged, Open}[random.IntN(6)]}
			for k, key := range []string{"a", "b", "seed", "c"} {
				from := numbers[(seed+uint64(k))%8:][:3]
				if key == "c" {
					from = others
				}
				if random.IntN(12) > 0 {
					x.Settings = append(x.Settings, fsm.Param{Key: key, Value: json.RawMessage(from[random.IntN(len(from))])})
				}
			}
			x.Settings, x.Options = WithCommand(x.Settings, strings.Fields(command))
			trials[i] = x
		}
		a := analyze(trials)
		if _, err := json.Marshal(a); err != nil {
			t.Fatal(err)
		}
		for _, e := range a.Effects {
			if !(0 <= e.Low && e.Low <= e.Share && e.Share <= e.High && e.High <= 1) {
				t.Errorf("effect %+v", e)
			}
		}
		if a.Next != nil {
			for _, k := range a.Next.Keys {
				if len(k.Values) < 2 || !slices.IsSorted(k.Values) || !slices.Contains(k.Values, k.Around) {
					t.Errorf("next %+v", k)
				}
			}
		}
	})
}

func BenchmarkAnalyze5000(b *testing.B) {
	random := rand.New(rand.NewPCG(1, 2))
	ten := []float64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10}
	trials := grid(func(p point) float64 { return peak(p["lr"], 0.003) + 0.01*random.NormFloat64() }, rates(), axis{"a", ten}, axis{"b", ten}, axis{"seed", ten})
	for b.Loop() {
		analyze(trials)
	}
}

func TestNoSuggestionFromTheFirstFewResults(t *testing.T) {
	trials := grid(func(p point) float64 { return peak(p["lr"], 0.003) }, rates())
	if analyze(trials).Next == nil {
		t.Fatal("a finished sweep gets no suggestion")
	}
	trials[3].Outcome, trials[4].Outcome = Open, Open
	if a := analyze(trials); a.Next != nil || effect(t, a, "lr").Verdict != unknown {
		t.Errorf("next is %+v with the effects %+v", a.Next, a.Effects)
	}
}
