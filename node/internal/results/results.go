package results

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/trainings"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

// resultsTime bounds the last read of an attempt's files, which delays the report of its end.
const resultsTime = 3 * time.Second

// Final returns the results of a local attempt from its current files, or nil if they have none.
// class is how the attempt has ended, or empty if that is not known yet.
func (c *Charts) Final(ctx context.Context, token fsm.Token, class fsm.Class) *fsm.Results {
	v := c.Member.State().View()
	a := v.Attempt(token)
	if a == nil {
		return nil
	}
	o, err := c.openAttempt(a)
	if err != nil {
		return nil
	}
	// Reading earlier attempts and committing a verdict have their own timeouts.
	c.pastOf(ctx, v, a, o)
	_ = c.link(ctx, v, a, o) // results tries again
	limited, cancel := context.WithTimeout(ctx, resultsTime)
	defer cancel()
	ended := func() *fsm.Attempt {
		x := *a
		x.Class = class
		x.EndedAt = time.Now()
		return &x
	}
	if err := c.update(limited, v, ended(), o, true); err != nil {
		c.Logger.DebugContext(ctx, "metrics", "token", token.String(), "error", err)
	}
	at := c.progressNow(limited, v, a, o)
	timely := limited.Err() == nil
	// The results depend on the takeover, which a short attempt has not recorded yet.
	c.observe(ctx, v, a, o, true)
	v = c.Member.State().View()
	a = cmp.Or(v.Attempt(token), a)
	r := c.results(ctx, v, ended(), o, at)
	if r == nil && !timely {
		r = new(fsm.Results) // its values may only be unread
	}
	if r != nil && !timely {
		r.Rules = fsm.Unread // FollowRules reads the rest, which may also show further trainings
		c.unread.Store(&token)
		if !slices.ContainsFunc(r.Trainings, func(t fsm.Training) bool { return t.State.Unfinished() }) {
			r.Warning = r.Caveat // the values that seem to be missing have only not been read
		}
	}
	if !r.HasSeveral() {
		c.noteMissingValues(ctx, v, a, o)
		c.noteReplacedBest(ctx, v, a, o, r)
	}
	return r
}

// seriesOf lists the series in the history of a run, without the system metrics.
func seriesOf(run *metrics.Run) ([]api.MetricSeries, error) {
	got, err := curves.ReadSeries(run, curves.Everything(nil))
	return got.Series, err
}

// results sums up the history of an attempt. It returns nil if there is nothing to report.
func (c *Charts) results(ctx context.Context, v fsm.View, a *fsm.Attempt, o *opened, at printed.Progress) *fsm.Results {
	e := v.Experiment(a.Experiment)
	set := o.trainings()
	rules := rulesOf(v, a)
	if lacksRecords(e, set) {
		return new(*e.Results)
	}
	incomplete := cmp.Or(c.link(ctx, v, a, o), set.Missing)
	only := &trainings.Training{Run: o.run}
	if len(set.List) == 1 {
		only = set.List[0]
	}
	r := c.addTrainings(ctx, v, a, set, c.summarize(ctx, v, a, only, at))
	if r == nil && len(rules) == 0 {
		return nil
	}
	r = cmp.Or(r, &fsm.Results{})
	if ctx.Err() == nil { // otherwise FollowRules reads the rest of the output
		r.Rules = fsm.RulesTag(rules)
	}
	if incomplete != nil && !isGone(incomplete) {
		r.Rules += fsm.FromCopies // FollowRules reads the earlier attempts when it can
	}
	r.Incomplete = isGone(incomplete) && mayContinue(a)
	if incomplete != nil && e != nil && e.Earlier != nil && mayContinue(a) && !r.HasSeveral() && !e.Earlier.HasSeveral() {
		recall(r, e.Earlier)
	}
	return r
}

// summarize returns the metrics and the rows of one training, or nil if there is nothing to report.
func (c *Charts) summarize(ctx context.Context, v fsm.View, a *fsm.Attempt, t *trainings.Training, at printed.Progress) *fsm.Results {
	all, err := t.Metrics(ctx, curves.Everything(a))
	if err != nil {
		c.Logger.DebugContext(ctx, "could not read the history of a run", "token", a.Token.String(), "error", err)
	}
	names := curves.Keys(all.Series)
	var goals []curves.Goal
	var stored *fsm.Results
	former := map[string]string{}
	if e := v.Experiment(a.Experiment); e != nil {
		stored = e.Results
		for _, g := range goalsOf(v, e) {
			current := currentName(v, v.Batch(e.Batch), g.Metric, names)
			former[current] = g.Metric
			goals = append(goals, curves.Goal{Metric: current, Goal: g.Goal})
		}
	}
	r, goals := summary(all.Series, at, append(goals, ruledGoals(rulesOf(v, a), names)...))
	keepFormerNames(r, stored)
	for _, g := range goals { // so that the run is ranked with those that have the goal as a former name
		addFormerName(r, g.Metric, former[g.Metric])
	}
	rows, err := curves.ReadRows(ctx, openRun{training: t}, curves.Everything(a), all.Series, goals)
	if err != nil { // a missing row is computed on demand
		c.Logger.DebugContext(ctx, "could not read a result row", "token", a.Token.String(), "error", err)
	}
	addRows(r, rows)
	return r
}

// Reporter periodically commits the results of the local attempts, so that lists still have them if
// this machine is lost. It commits only changed results, and combines them in few entries.
type Reporter struct {
	Charts *Charts
	Logger *slog.Logger
}

// reportEvery is the interval of the reports. A lab of a hundred machines then commits three
// entries a second.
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
		o, err := r.Charts.openAttempt(a)
		if err != nil {
			continue
		}
		if got := r.Charts.results(ctx, v, a, o, r.Charts.progressNow(ctx, v, a, o)); got != nil && !got.Equal(e.Results) {
			c.Runs = append(c.Runs, fsm.Measured{Token: a.Token, Results: *got})
		}
		if isFull(c) {
			r.commit(ctx, c)
			c = &fsm.Measure{Node: r.Charts.Self}
		}
	}
	r.commit(ctx, c)
}

func (r *Reporter) commit(ctx context.Context, c *fsm.Measure) {
	if len(c.Runs) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, reportEvery/2)
	defer cancel()
	// Results that are not committed now are part of the next report, or of the attempt's end.
	if res, err := r.Charts.Commit(ctx, fsm.Entry{By: r.Charts.Self, At: time.Now().UTC(), Command: c}); err != nil || res.Refused() {
		r.Logger.DebugContext(ctx, "could not commit results", "error", err, "why", res.Message)
	}
}
