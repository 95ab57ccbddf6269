package results

import (
	"context"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/metrics"
)

// resultsTime bounds the last look at an attempt's files: its end is reported after it.
const resultsTime = 3 * time.Second

// Final gives what an attempt of this machine has reached, from its files as they are now; nil when they say nothing.
func (c *Charts) Final(ctx context.Context, token fsm.Token) *fsm.Results {
	v := c.Member.State().View()
	a := v.Attempt(token)
	if a == nil {
		return nil
	}
	o, err := c.of(a)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, resultsTime)
	defer cancel()
	if _, err := o.run.Update(ctx, time.Now(), true); err != nil {
		c.Logger.DebugContext(ctx, "metrics", "token", token.String(), "error", err)
	}
	return c.results(ctx, v, a, seriesOf(o.run), c.progressNow(ctx, v, a, o))
}

// seriesOf lists what a run has measured, without the figures of its machine.
func seriesOf(run *metrics.Run) curves.Curves {
	return summed(run.Series())
}

func summed(all []metrics.Series) curves.Curves {
	c := curves.Curves{First: map[string][]float64{}}
	for i := range all {
		if all[i].File != curves.SystemFile {
			c.Series = append(c.Series, curves.SumSeries(&all[i]))
			c.First[all[i].Key] = all[i].First
		}
	}
	return c
}

// results sums up what is known of an attempt, with the curves of those from which it went on; nil for nothing.
func (c *Charts) results(ctx context.Context, v fsm.View, a *fsm.Attempt, own curves.Curves, at metrics.Progress) *fsm.Results {
	all, whole := c.earlier.join(ctx, c, v, a, own)
	e, needed := v.Experiment(a.Experiment), ""
	if e != nil && v.Spec(e).Search != nil {
		needed = v.Spec(e).Search.Metric
	}
	r := summary(all, at, v.Version(), needed)
	if !whole && r != nil && e != nil && e.Earlier != nil && a.Continues() {
		recall(r, e.Earlier)
	}
	return r
}

// recall adds the extremes that earlier attempts have told of, when their files cannot be read.
func recall(r, earlier *fsm.Results) {
	for i := range r.Metrics {
		m := &r.Metrics[i]
		for _, old := range earlier.Metrics {
			if old.Name != m.Name || m.Diverged != nil || old.Diverged != nil {
				continue
			}
			if old.Min < m.Min {
				m.Min = old.Min
			}
			if old.Max > m.Max {
				m.Max = old.Max
			}
		}
	}
}

// earlierCurves remembers what attempts have measured before those that run here: their machines are asked once.
type earlierCurves struct {
	mu    sync.Mutex
	known map[fsm.Token]earlierCurve
}

type earlierCurve struct {
	first  map[string]beginning // of the later attempt's series, for which this was cut
	before curves.Before
}

// beginning is what decides how a series is joined with those before it.
type beginning struct {
	step   api.Number
	values uint64 // as many as are looked at
}

// join gives the curves of an attempt with those before it; whole is false when these cannot be read now.
func (k *earlierCurves) join(ctx context.Context, c *Charts, v fsm.View, a *fsm.Attempt, own curves.Curves) (all []api.MetricSeries, whole bool) {
	if a.Previous.IsZero() {
		return own.Series, true
	}
	first := map[string]beginning{}
	for _, s := range own.Series {
		first[s.Key] = beginning{s.FirstStep, min(s.Count, 8)}
	}
	q := curves.MetricsRequest{Attempt: a, From: math.Inf(-1), To: math.Inf(1)}
	k.mu.Lock()
	known, is := k.known[a.Token]
	k.mu.Unlock()
	if is && maps.Equal(known.first, first) {
		return known.before.Join(own.Series, q), true
	}
	before := curves.Earlier(ctx, c, v, q, own)
	if before.Complete {
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.known == nil || len(k.known) >= maxOpened {
			k.known = map[fsm.Token]earlierCurve{}
		}
		k.known[a.Token] = earlierCurve{first, before}
	}
	return before.Join(own.Series, q), before.Complete
}

// summary is what lists show of a run; nil for nothing. The needed metric is in it however many others there are.
func summary(all []api.MetricSeries, at metrics.Progress, version int, needed string) *fsm.Results {
	curves.Settle(all)
	series := map[string]*api.MetricSeries{}
	for i := range all {
		if key := all[i].Key; key != "" && len(key) <= fsm.MaxMetricName && utf8.ValidString(key) {
			series[key] = &all[i]
		}
	}
	r := &fsm.Results{Epoch: at.Epoch, Epochs: at.Epochs, Fraction: min(max(at.Fraction, 0), 1)}
	keys := metrics.Choose(slices.Collect(maps.Keys(series)), fsm.MaxMetrics)
	if series[needed] != nil && !slices.Contains(keys, needed) {
		keys = append(keys[:min(len(keys), fsm.MaxMetrics-1)], needed)
	}
	for _, key := range keys {
		s := series[key]
		m := fsm.Metric{Name: key, Last: fsm.Real(s.Last), Min: fsm.Real(s.Least), Max: fsm.Real(s.Most)}
		if s.Diverged != nil && version >= fsm.VersionOfDiverged {
			m.Diverged = (*float64)(s.Diverged)
		}
		r.Metrics = append(r.Metrics, m)
	}
	if len(r.Metrics) == 0 && r.Epoch == 0 && r.Fraction == 0 {
		return nil
	}
	return r
}

// Reporter commits now and then what the attempts that run here have reached, so that lists know it when this machine is gone.
// All of them go in one entry, and only when something has changed.
type Reporter struct {
	Charts *Charts
	Logger *slog.Logger
}

// reportEvery costs a lab of a hundred machines three entries a second.
const reportEvery = 30 * time.Second

// Run reports until ctx ends.
func (r *Reporter) Run(ctx context.Context) error {
	for {
		if err := backoff.Sleep(ctx, reportEvery); err != nil {
			return err
		}
		r.report(ctx)
	}
}

func (r *Reporter) report(ctx context.Context) {
	v := r.Charts.Member.State().View()
	c := &fsm.Measure{Node: r.Charts.Self}
	for a := range v.Open(r.Charts.Self) {
		e := v.Experiment(a.Experiment)
		if a.State != fsm.AttemptStarted || a.Rank(r.Charts.Self) != 0 || e == nil || e.Token != a.Token {
			continue
		}
		o, err := r.Charts.of(a)
		if err != nil {
			continue
		}
		if got := r.Charts.results(ctx, v, a, seriesOf(o.run), r.Charts.progressNow(ctx, v, a, o)); got != nil && !got.Equal(e.Results) {
			c.Runs = append(c.Runs, fsm.Measured{Token: a.Token, Results: *got})
		}
	}
	if len(c.Runs) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, reportEvery/2)
	defer cancel()
	// What is not taken now is told again, or with the end.
	if res, err := r.Charts.Commit(ctx, fsm.Entry{By: r.Charts.Self, At: time.Now().UTC(), Command: c}); err != nil || res.Refused() {
		r.Logger.DebugContext(ctx, "could not commit results", "error", err, "why", res.Message)
	}
}
