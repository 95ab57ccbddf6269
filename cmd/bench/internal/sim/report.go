package sim

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

// Policy is one row of a report.
type Policy struct {
	Name string
	play func(context.Context, Trace, Lab) (Outcome, error)
}

func baseline(name string, play func(Trace, Lab) []time.Duration) Policy {
	return Policy{name, func(_ context.Context, t Trace, lab Lab) (Outcome, error) {
		return uninterrupted(t, play(t, lab)), nil
	}}
}

func variant(name string, o Options) Policy {
	return Policy{name, func(ctx context.Context, t Trace, lab Lab) (Outcome, error) { return Cvlab(ctx, t, lab, o) }}
}

// Policies returns the three policies that are always simulated. The first is the baseline,
// and the last is cvlab with the given options.
func Policies(o Options) []Policy {
	return []Policy{baseline("easy", EASY), baseline("fcfs", FCFS), variant("cvlab", o)}
}

// Variants returns policies that show the contribution of each mechanism, and the effect of jobs
// providing more or less information.
func Variants() []Policy {
	return []Policy{
		variant("cvlab, fair share off", Options{Order: fsm.OrderShortest}),
		variant("cvlab, fair share and history off", Options{Order: fsm.OrderShortest, NoHistory: true}),
		variant("cvlab, order of submission", Options{Order: fsm.OrderSubmitted}),
		variant("cvlab, backfill off", Options{Planner: sched.Limits{NoBackfill: true}}),
		variant("cvlab, grouping off", Options{Planner: sched.Limits{NoGrouping: true}}),
		variant("cvlab, preemptible", Options{Preemptible: true}),
		variant("cvlab, rough limits", Options{RoughLimits: true}),
		baseline("easy, no limits", func(t Trace, lab Lab) []time.Duration {
			return EASY(t.with(func(j *Job) { j.Limit = 0 }), lab)
		}),
		variant("cvlab, no limits", Options{NoLimits: true}),
		variant("cvlab, no limits, progress", Options{NoLimits: true, Progress: true}),
		variant("cvlab, no limits, progress, preemptible", Options{NoLimits: true, Progress: true, Preemptible: true}),
	}
}

// Row holds one policy's figures for each trace.
type Row struct {
	Policy string
	Traces []Figures
}

// Play simulates every trace under every policy.
func Play(ctx context.Context, traces []Trace, lab Lab, policies []Policy) ([]Row, error) {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(runtime.GOMAXPROCS(0))
	rows := make([]Row, len(policies))
	for i, p := range policies {
		rows[i] = Row{p.Name, make([]Figures, len(traces))}
		for k, t := range traces {
			g.Go(func() error {
				o, err := p.play(ctx, t, lab)
				if err != nil {
					return fmt.Errorf("%s, trace %d: %w", p.Name, k+1, err)
				}
				rows[i].Traces[k] = Measure(t, lab, o)
				return nil
			})
		}
	}
	return rows, g.Wait()
}

// Mean returns the geometric mean of a figure over the traces. A trace in which no job waited does
// not make it zero.
func (r Row) Mean(figure func(Figures) float64) float64 {
	sum := 0.0
	for _, f := range r.Traces {
		sum += math.Log(positive(figure(f)))
	}
	return math.Exp(sum / float64(len(r.Traces)))
}

// average returns the arithmetic mean of a figure that is often zero.
func (r Row) average(figure func(Figures) float64) (mean float64) {
	for _, f := range r.Traces {
		mean += figure(f) / float64(len(r.Traces))
	}
	return mean
}

// Estimates returns the estimates of all traces together.
func (r Row) Estimates() (all Estimates) {
	for _, f := range r.Traces {
		e := f.Estimates
		all.Unknown += e.Unknown
		all.Before += e.Before
		all.Within += e.Within
		all.After += e.After
		all.Widths, all.Waits = append(all.Widths, e.Widths...), append(all.Waits, e.Waits...)
	}
	return all
}

// String summarizes how often estimates were given, how often they were right, and how precise
// they were.
func (e Estimates) String() string {
	if e.known() == 0 {
		return fmt.Sprintf("none of %d sampled runs that had to wait got a range", e.Unknown)
	}
	median := func(d []time.Duration) float64 { return slices.Sorted(slices.Values(d))[len(d)/2].Minutes() }
	return fmt.Sprintf("%.0f %% of %d sampled runs that had to wait got a range; %.1f %% of these started within it, %.1f %% before and %.1f %% after; median width %.0f min, for a median wait of %.0f min",
		percent(e.known(), e.known()+e.Unknown), e.known()+e.Unknown, percent(e.Within, e.known()), percent(e.Before, e.known()), percent(e.After, e.known()), median(e.Widths), median(e.Waits))
}

func percent(part, whole int) float64 { return 100 * float64(part) / float64(max(1, whole)) }

func meanWait(f Figures) float64      { return f.MeanWait }
func longestWait(f Figures) float64   { return f.LongestWait }
func meanFirstWait(f Figures) float64 { return f.MeanFirstWait }
func lost(f Figures) float64          { return f.Lost }

// RatioError returns the standard error of the ratio of a figure's means, based on its spread over
// the traces. It requires at least two traces.
func (r Row) RatioError(to Row, figure func(Figures) float64) float64 {
	ratio := r.Mean(figure) / to.Mean(figure)
	n := float64(len(r.Traces))
	squares := 0.0
	for i, f := range r.Traces {
		off := math.Log(positive(figure(f)) / positive(figure(to.Traces[i])) / ratio)
		squares += off * off
	}
	return ratio * math.Sqrt(squares/(n-1)/n)
}

func positive(figure float64) float64 { return max(0.001, figure) }

// Print writes a table of all policies and a table of each user's single runs.
func Print(to io.Writer, rows []Row) error {
	var b strings.Builder
	b.WriteString("policy\tmean wait\tp95 wait\tlongest wait\tbounded slowdown\tGPU use\n")
	const minutes = "%.0f min (%.3f)"
	columns := []struct {
		format string
		unit   float64
		figure func(Figures) float64
	}{
		{minutes, 60, meanWait},
		{minutes, 60, func(f Figures) float64 { return f.P95Wait }},
		{minutes, 60, longestWait},
		{"%.1f (%.2f)", 1, func(f Figures) float64 { return f.Slowdown }},
		{"%.1f %% (%.3f)", 0.01, func(f Figures) float64 { return f.GPUUse }},
	}
	for _, r := range rows {
		b.WriteString(r.Policy)
		for _, c := range columns {
			fmt.Fprintf(&b, "\t"+c.format, r.Mean(c.figure)/c.unit, r.Mean(c.figure)/rows[0].Mean(c.figure))
		}
		b.WriteString("\n")
	}
	rows = rows[:len(Policies(Options{}))]
	if own := rows[len(rows)-1]; len(own.Traces) > 1 {
		b.WriteString("standard error of " + own.Policy + "'s ratios")
		for _, c := range columns {
			fmt.Fprintf(&b, "\t%.3f", own.RatioError(rows[0], c.figure))
		}
		b.WriteString("\n")
	}
	b.WriteString("\nmean wait of single runs")
	for _, r := range rows {
		b.WriteString("\t" + r.Policy)
	}
	for _, user := range slices.Sorted(maps.Keys(rows[0].Traces[0].SingleWait)) {
		quoted := strconv.Quote(user) // escape control characters for the terminal
		b.WriteString("\n" + quoted[1:len(quoted)-1])
		for _, r := range rows {
			fmt.Fprintf(&b, "\t%.0f min", r.Mean(func(f Figures) float64 { return f.SingleWait[user] })/60)
		}
	}
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, b.String())
	return w.Flush()
}

// PrintPauses writes what pauses cost under a policy. It writes nothing if no job was paused.
func PrintPauses(to io.Writer, r Row) error {
	pauses := r.average(func(f Figures) float64 { return float64(f.Pauses) })
	if pauses == 0 {
		return nil
	}
	_, err := fmt.Fprintf(to, "\n%s: %.0f pauses per trace cost %.2f %% of the GPU time; the mean wait until the first start is %.0f min\n",
		r.Policy, pauses, 100*r.average(lost), r.Mean(meanFirstWait)/60)
	return err
}
