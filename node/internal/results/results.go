package results

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/metrics"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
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
	// Reading earlier attempts and committing a verdict have their own timeouts.
	c.pastOf(ctx, v, a, o)
	defer c.noteReplacedBest(ctx, v, a, o)
	defer c.observe(ctx, v, a, o, true)
	limited, cancel := context.WithTimeout(ctx, resultsTime)
	defer cancel()
	if _, err := o.run.Update(limited, time.Now(), true); err != nil {
		c.Logger.DebugContext(ctx, "metrics", "token", token.String(), "error", err)
	}
	return c.results(limited, v, a, seriesOf(o.run), c.progressNow(limited, v, a, o))
}

// seriesOf lists what a run has measured, without the figures of its machine.
func seriesOf(run *metrics.Run) curves.Curves {
	c := curves.Curves{First: map[string][]float64{}}
	all := run.Series()
	run.MarkBestSoFar(all)
	for _, s := range all {
		if s.File != curves.SystemFile {
			c.Series = append(c.Series, curves.SumSeries(&s))
			c.First[s.Key] = s.First
		}
	}
	return c
}

// results sums up what is known of an attempt, with the curves of those from which it went on; nil for nothing.
func (c *Charts) results(ctx context.Context, v fsm.View, a *fsm.Attempt, own curves.Curves, at metrics.Progress) *fsm.Results {
	before := c.earlier.of(ctx, c, v, a, own)
	all, e := before.Join(own.Series, curves.MetricsRequest{}), v.Experiment(a.Experiment)
	var goals []curves.Goal
	if e != nil {
		goals = goalsOf(v, v.Spec(e))
	}
	rules := rulesOf(v, a)
	r, goals := summary(all, at, v.Version(), append(goals, ruledGoals(rules, curves.Keys(all))...))
	if r == nil && len(rules) == 0 {
		return nil
	}
	r = cmp.Or(r, &fsm.Results{})
	if ctx.Err() == nil { // otherwise FollowRules reads the rest of the output
		r.Rules = fsm.RulesTag(rules)
	}
	rows, err := before.Rows(ctx, c, all, goals)
	if err != nil { // a missing row is computed on demand
		c.Logger.DebugContext(ctx, "could not read a result row", "token", a.Token.String(), "error", err)
	}
	addRows(r, rows, v.Version())
	if !before.Complete && e != nil && e.Earlier != nil && a.Continues() {
		recall(r, e.Earlier)
	}
	return r
}

// earlierCurves remembers what attempts have measured before those that run here: their machines are asked once.
type earlierCurves struct {
	mu    sync.Mutex
	known map[fsm.Token]earlierCurve
}

type earlierCurve struct {
	first   map[string]beginning // of the later attempt's series, for which this was cut
	verdict fsm.Verdict          // on that attempt
	rules   string               // as a tag
	before  curves.Before
}

// beginning is what decides how a series is joined with those before it.
type beginning struct {
	step   api.Number
	values uint64 // as many as are looked at
}

// join gives the curves of an attempt with those before it; whole is false when these cannot be read now.
func (k *earlierCurves) join(ctx context.Context, c *Charts, v fsm.View, a *fsm.Attempt, own curves.Curves) (all []api.MetricSeries, whole bool) {
	before := k.of(ctx, c, v, a, own)
	return before.Join(own.Series, curves.MetricsRequest{}), before.Complete
}

// of returns the curves that precede an attempt.
func (k *earlierCurves) of(ctx context.Context, c *Charts, v fsm.View, a *fsm.Attempt, own curves.Curves) curves.Before {
	if a.Previous.IsZero() {
		return curves.Alone(a)
	}
	first := map[string]beginning{}
	for _, s := range own.Series {
		first[s.Key] = beginning{s.FirstStep, min(s.Count, 8)}
	}
	q := curves.MetricsRequest{Attempt: a, From: math.Inf(-1), To: math.Inf(1)}
	rules := fsm.RulesTag(rulesOf(v, a))
	k.mu.Lock()
	known, is := k.known[a.Token]
	k.mu.Unlock()
	if is && known.verdict == a.Verdict && known.rules == rules && maps.Equal(known.first, first) {
		return known.before
	}
	before := curves.Earlier(ctx, c, v, q, own)
	if before.Complete {
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.known == nil || len(k.known) >= maxOpened {
			k.known = map[fsm.Token]earlierCurve{}
		}
		k.known[a.Token] = earlierCurve{first, a.Verdict, rules, before}
	}
	return before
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
