package sim

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
)

// scenario is one combination of shares for which there are targets.
type scenario struct {
	name string
	Shares
	// mean and longest are the highest acceptable ratios to EASY's delay, or 0 for no target.
	mean, longest float64
	estimates     bool
}

// scenarios returns the scenarios. One with progress reports and nothing resumable directly follows
// the same one without reports.
func scenarios() []scenario {
	all := []scenario{
		{name: "r50", Shares: Shares{Resumable: 0.5, Progress: 0.7}, mean: 0.4, longest: 1.25, estimates: true},
		{name: "r80", Shares: Shares{Resumable: 0.8, Progress: 0.7}},
	}
	for _, limits := range []int{0, 25, 50, 75, 100} {
		s := scenario{name: fmt.Sprint("l", limits), Shares: Shares{Limits: float64(limits) / 100}, mean: 1.1, longest: 1.1}
		reporting := s
		reporting.name = s.name + "p"
		reporting.Progress = 0.7
		reporting.estimates = limits == 0 || limits == 100
		all = append(all, s, reporting)
	}
	return all
}

// Target is a measured figure and its bound.
type Target struct {
	Scenario string  `json:"scenario"`
	Figure   string  `json:"figure"`
	Value    float64 `json:"value"`
	// Error is the standard error of a ratio, if there are several traces.
	Error float64 `json:"standard_error,omitempty"`
	Bound string  `json:"bound"`
	Met   bool    `json:"met"`
}

// result is a scenario with the figures of its policies.
type result struct {
	scenario
	easy, cvlab Row
}

// assessment holds the results of the scenarios that were played, and their targets.
type assessment struct {
	results []result
	targets []Target
	notes   []string
}

// assess plays the chosen scenarios on the same generated traces.
func (c *Config) assess(ctx context.Context, chosen []scenario) (*assessment, error) {
	a := &assessment{}
	base := c.generate()
	for _, s := range chosen {
		o := c.Options
		if !s.estimates {
			o.Estimates = 0
		}
		rows, err := Play(ctx, c.withShares(base, s.Shares), c.Lab, []Policy{baseline("easy", EASY), variant("cvlab", o)})
		if err != nil {
			return nil, fmt.Errorf("scenario %s: %w", s.name, err)
		}
		a.add(result{s, rows[0], rows[1]})
	}
	return a, nil
}

func (a *assessment) add(r result) {
	if r.mean > 0 {
		a.compare(r, "EASY's", r.easy, r.mean, r.longest)
	}
	if r.mean > 0 && r.Resumable > 0 {
		loss := 100 * r.cvlab.average(lost)
		a.targets = append(a.targets, Target{r.name, "% of GPU time lost to pauses", loss, 0, "< 2", loss < 2})
	}
	if n := len(a.results); n > 0 && r.Progress > 0 && a.results[n-1].Shares == (Shares{r.Limits, r.Resumable, 0}) {
		a.compare(r, "that without progress", a.results[n-1].cvlab, 1, 1)
	}
	if e := r.cvlab.Estimates(); e.known()+e.Unknown > 0 {
		a.notes = append(a.notes, r.name+": "+e.String())
		if e.known() > 0 {
			within := percent(e.Within, e.known())
			a.targets = append(a.targets, Target{r.name, "% of starts within their range", within, 0, "≥ 80", within >= 80})
		}
	}
	a.results = append(a.results, r)
}

// compare adds the targets that cvlab's mean and longest delay are at most the given multiples of
// those in another row.
func (a *assessment) compare(r result, name string, to Row, mean, longest float64) {
	add := func(kind string, figure func(Figures) float64, most float64) {
		t := Target{Scenario: r.name, Figure: kind + " delay / " + name, Value: r.cvlab.Mean(figure) / to.Mean(figure), Bound: fmt.Sprint("≤ ", most)}
		if len(to.Traces) > 1 {
			t.Error = r.cvlab.RatioError(to, figure)
		}
		t.Met = t.Value < most+0.0005 // as printed
		a.targets = append(a.targets, t)
	}
	add("mean", meanWait, mean)
	add("longest", longestWait, longest)
}

// everyOther returns the figures of every second trace, from the given one.
func (r Row) everyOther(from int) (half Row) {
	for i := from; i < len(r.Traces); i += 2 {
		half.Traces = append(half.Traces, r.Traces[i])
	}
	return half
}

// print writes the figures of each scenario and then the targets. With mixed, the traces alternate
// between random and real arrivals, and the ratios are also shown for each kind.
func (a *assessment) print(to io.Writer, mixed bool) error {
	var b strings.Builder
	b.WriteString("scenario\tlimits\tresumable\tprogress\tmean delay\tlongest delay\tuntil first start\tpauses\tGPU time lost")
	if mixed {
		b.WriteString("\trandom arrivals\treal arrivals")
	}
	for _, r := range a.results {
		fmt.Fprintf(&b, "\n%s\t%.0f %%\t%.0f %%\t%.0f %%", r.name, 100*r.Limits, 100*r.Resumable, 100*r.Progress)
		for _, figure := range []func(Figures) float64{meanWait, longestWait, meanFirstWait} {
			fmt.Fprintf(&b, "\t%.0f min (%.3f)", r.cvlab.Mean(figure)/60, r.cvlab.Mean(figure)/r.easy.Mean(figure))
		}
		fmt.Fprintf(&b, "\t%.0f\t%.2f %%", r.cvlab.average(func(f Figures) float64 { return float64(f.Pauses) }), 100*r.cvlab.average(lost))
		for from := 0; mixed && from < 2; from++ {
			own := r.cvlab.everyOther(from)
			easy := r.easy.everyOther(from)
			fmt.Fprintf(&b, "\t(%.2f, %.2f)", own.Mean(meanWait)/easy.Mean(meanWait), own.Mean(longestWait)/easy.Mean(longestWait))
		}
	}
	b.WriteString("\n\nscenario\tfigure\tmeasured\ttarget\tresult\n")
	for _, t := range a.targets {
		value := strconv.FormatFloat(t.Value, 'f', 3, 64)
		verdict := "missed"
		if t.Error > 0 {
			value += fmt.Sprintf(" ± %.3f", t.Error)
		}
		if t.Met {
			verdict = "met"
		}
		fmt.Fprintf(&b, "%s\t%s\t%s\t%s\t%s\n", t.Scenario, t.Figure, value, t.Bound, verdict)
	}
	for _, note := range a.notes {
		b.WriteString("\n" + note)
	}
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	if _, err := fmt.Fprintln(w, b.String()); err != nil {
		return err
	}
	return w.Flush()
}
