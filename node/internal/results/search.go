package results

import (
	"context"
	"log/slog"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/ui/analysis/search"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

// TrialWatcher follows the metrics of the trials that run on this machine. It reports their scores
// at each check of their search, and requests a stop for trials that are behind. It depends only on
// the state and the runs' files, so a node restart does not affect it.
type TrialWatcher struct {
	Charts *Charts
	Logger *slog.Logger
	// watched holds the local attempts that are running or have ended since the last poll.
	watched map[fsm.Token]bool
}

const (
	// watchTrialsEvery is the polling interval. It bounds how long a trial keeps running after it
	// falls behind, excluding the time to stop it.
	watchTrialsEvery = 500 * time.Millisecond
	// scoreTime is the timeout for one report. A report that is not committed is sent again.
	scoreTime = 10 * time.Second
	// firstCheckShare is the fraction of training after which trials are first compared and a
	// metric is inferred, unless the search specifies otherwise.
	firstCheckShare = 0.1
	// validationShare is the fraction of training for which a search waits for a validation metric
	// before it settles for another evaluation.
	validationShare = 0.5
	// nearlyDone is the fraction of training after which stopping a trial would save too little.
	nearlyDone = 0.8
)

// Run watches the trials until ctx is done.
func (w *TrialWatcher) Run(ctx context.Context) error {
	w.watched = map[fsm.Token]bool{}
	tick := time.NewTicker(watchTrialsEvery)
	defer tick.Stop()
	for {
		changed := w.Charts.Member.State().Changed()
		w.find()
		due := tick.C
		if len(w.watched) == 0 {
			due = nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		case <-due:
			for _, token := range slices.SortedFunc(maps.Keys(w.watched), func(a, b fsm.Token) int { return int(a.Index) - int(b.Index) }) {
				if !w.look(ctx, token) {
					delete(w.watched, token)
				}
			}
		}
	}
}

// find records the trials that are assigned to this machine, so that a trial that ends between two
// polls is still scored.
func (w *TrialWatcher) find() {
	v := w.Charts.Member.State().View()
	for a := range v.Open(w.Charts.Self) {
		if s := v.Spec(v.Experiment(a.Experiment)).Search; s != nil && a.Node == w.Charts.Self && (s.Stop != "" || s.Metric == "") {
			w.watched[a.Token] = true
		}
	}
}

// look commits a trial's new scores and reports whether to keep watching it.
func (w *TrialWatcher) look(ctx context.Context, token fsm.Token) bool {
	v := w.Charts.Member.State().View()
	a := v.Attempt(token)
	if a == nil || v.Experiment(a.Experiment).Token != token {
		return false
	}
	if a.StartedAt.IsZero() {
		return a.Open()
	}
	ctx, cancel := context.WithTimeout(ctx, scoreTime)
	defer cancel()
	report, err := w.score(ctx, v, a)
	if err != nil {
		w.Logger.DebugContext(ctx, "could not score a trial", "token", token.String(), "error", err)
	}
	if report == nil {
		return a.Open()
	}
	res, err := w.Charts.Commit(ctx, fsm.Entry{By: w.Charts.Self, At: time.Now().UTC(), Command: report})
	if err != nil || res.Refused() { // rejected if another machine chose the metric or first check
		w.Logger.DebugContext(ctx, "could not commit the score of a trial", "token", token.String(), "error", err, "why", res.Message)
		return true
	}
	return a.Open()
}

// score builds the report for a trial. It returns nil if there is nothing new.
func (w *TrialWatcher) score(ctx context.Context, v fsm.View, a *fsm.Attempt) (*fsm.ScoreTrial, error) {
	o, err := w.Charts.openAttempt(a)
	if err != nil {
		return nil, err
	}
	if err := w.Charts.link(ctx, v, a, o); err != nil {
		return nil, err // needs earlier attempts' values to compare at the right point
	}
	if _, err := o.run.Update(ctx, time.Now(), !a.Open()); err != nil {
		return nil, err
	}
	all, err := seriesOf(o.run)
	if err != nil {
		return nil, err
	}
	e := v.Experiment(a.Experiment)
	at := w.Charts.progressNow(ctx, v, a, o)
	b := v.Batch(e.Batch)
	s, values := settled(v, b, all, at, a.Class == fsm.ClassCompleted)
	report := &fsm.ScoreTrial{Token: a.Token, Node: w.Charts.Self, Metric: s.Metric, Goal: s.Goal, FirstCheck: s.FirstCheck}
	reached := search.Reached(s, values)
	if reached <= len(e.Checks()) {
		if s.Metric == b.Spec.Search.Metric && s.FirstCheck == b.Spec.Search.FirstCheck {
			return nil, nil
		}
		return report, nil
	}
	key := curves.Resolve(currentName(v, b, s.Metric, curves.Keys(all)), all)
	got, err := curves.Joined(ctx, w.Charts, curves.MetricsRequest{Attempt: a, Keys: []string{key}, From: math.Inf(-1), To: math.Inf(1), Points: curves.MaxPoints})
	if err != nil || len(got.Series) == 0 {
		return nil, err
	}
	curves.WithoutGaps(&got.Series[0])
	if len(got.Series[0].Steps) == 0 {
		return nil, nil
	}
	stoppable := a.Open() && !o.trainings().HasSeveral() && (at.Epochs == 0 || at.Fraction < nearlyDone)
	// A guess must not discard progress unless it is an evaluation, or the trial has diverged.
	fallback := !v.NamesObjective(b, s.Metric) && unabridged(all).IsFallback(key)
	// A fast trial passes several checks per poll.
	for i := 0; i < reached && report.Stop.IsZero(); i++ {
		report.Checks = append(report.Checks, checkOf(&got.Series[0], s.Goal, search.CheckAt(s, i)))
		if i == reached-1 && lossDiverged(all) {
			report.Checks[i].Best = fsm.Real(math.NaN())
		}
		if stoppable && i >= len(e.Checks()) && (!fallback || math.IsNaN(float64(report.Checks[i].Best))) {
			report.Stop = search.Judge(s, report.Checks[i], search.Others(v, b, e.ID, i))
		}
	}
	return report, nil
}

// settled returns a sweep's search with the metric and the first check filled in, as far as one
// trial determines them, and the number of values that the trial has for the metric. Neither is
// chosen before a tenth of the training, because validation may not have run until then.
func settled(v fsm.View, b *fsm.Batch, all []api.MetricSeries, at printed.Progress, completed bool) (*fsm.Search, uint64) {
	s := *b.Spec.Search
	farEnough := completed || (at.Epochs > 0 && at.Epoch >= 2 && at.Fraction >= firstCheckShare)
	all = slices.DeleteFunc(slices.Clone(all), func(s api.MetricSeries) bool { return len(s.Key) > fsm.MaxMetricName })
	counts := map[string]uint64{}
	names := curves.Keys(all)
	for i := range all {
		counts[all[i].Key] = all[i].Count - all[i].Gaps
	}
	if s.Metric == "" && farEnough {
		results := unabridged(all)
		goal := v.Scoring(v.Scope(b.Spec.ProjectName(), b.User)).Metric
		addFormerName(results, currentName(v, b, goal, names), goal)
		r := v.PickObjective(b, results)
		// A score that has not changed yet may be slow to start, and an evaluation may come only
		// after the training.
		final := !r.Guessed || (r.Skipped == "" && metricname.SplitOf(r.Metric, names).HeldOut())
		hasWaited := at.Fraction >= validationShare && !r.Fallback
		if r.Metric != "" && (completed || final || hasWaited) {
			s.Metric = r.Metric
			s.Goal = r.Goal
		}
	}
	values := counts[curves.Resolve(currentName(v, b, s.Metric, names), all)]
	if s.Stop != "" && s.FirstCheck == 0 && farEnough && values > 0 {
		inAll := float64(values)
		switch {
		case completed:
		case math.Abs(inAll-float64(at.Epoch)) <= 1: // one value per epoch
			inAll = float64(at.Epochs)
		default:
			inAll /= at.Fraction
		}
		s.FirstCheck = max(1, int(math.Round(inAll*firstCheckShare)))
	}
	return &s, values
}

// lossDiverged reports whether a running trial's loss has been NaN or infinite for more than one
// step. A single such value may still turn out to be a gap.
func lossDiverged(all []api.MetricSeries) bool {
	var r fsm.Results
	for i := range all {
		m := fsm.Metric{Name: all[i].Key, Unmeasured: math.IsNaN(float64(all[i].Least))}
		if since := all[i].Diverged; since != nil && *since < all[i].LastStep {
			m.Diverged = (*float64)(since)
		}
		r.Metrics = append(r.Metrics, m)
	}
	return r.DivergedLoss() != nil
}

// checkOf returns the best of the first values of a series. In a very long series, one point
// represents several values.
func checkOf(s *api.MetricSeries, goal fsm.Goal, values float64) fsm.Check {
	last := min(len(s.Steps), max(1, int(math.Ceil(values*float64(len(s.Steps))/float64(s.Count))))) - 1
	c := fsm.Check{Step: fsm.Real(s.Steps[last]), Best: fsm.Real(math.NaN())}
	if s.Diverged != nil && *s.Diverged <= s.Steps[last] {
		return c
	}
	list := s.Values
	if len(s.Min) > 0 {
		list = s.Max
		if goal == fsm.Min {
			list = s.Min
		}
	}
	for _, x := range list[:last+1] {
		if !math.IsInf(float64(x), 0) && goal.Better(float64(x), float64(c.Best)) {
			c.Best = fsm.Real(x)
		}
	}
	return c
}
