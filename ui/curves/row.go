package curves

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/ui/api"
)

// Goal is a metric, by the run's own name for it, and its direction.
type Goal struct {
	Metric string   `json:"metric"`
	Goal   fsm.Goal `json:"goal"`
}

// ResultRow holds a run's metrics at the step where its goal is best.
type ResultRow struct {
	// Metric is the run's own name for the goal's metric.
	Metric string
	Goal   fsm.Goal
	// Step and Epoch are NaN if they are unknown.
	Step, Epoch float64
	// Values holds the metrics by name, including the goal. A metric that was not measured at that
	// step is omitted.
	Values map[string]float64
	// Final lists the Values that are test results of the whole run instead of values at Step.
	Final []string
	// Source is where the goal's value was read, or zero if that is unknown.
	Source fsm.RowSource
	// Peaks has the steps with the goal's value, if they were requested.
	Peaks []metrics.Peak
}

// wireRow is the form in which a node sends a row.
type wireRow struct {
	Goal
	Step   fsm.Real           `json:"step"`
	Epoch  fsm.Real           `json:"epoch"`
	Values map[string]float64 `json:"values"`
	Source fsm.RowSource      `json:"source,omitzero"`
	Peaks  []metrics.Peak     `json:"peaks,omitempty"`
	Final  []string           `json:"final,omitempty"`
}

// MarshalJSON encodes an unknown step or epoch as null.
func (r *ResultRow) MarshalJSON() ([]byte, error) {
	return json.Marshal(wireRow{Goal{r.Metric, r.Goal}, fsm.Real(r.Step), fsm.Real(r.Epoch), r.Values, r.Source, r.Peaks, r.Final})
}

// UnmarshalJSON decodes the output of MarshalJSON.
func (r *ResultRow) UnmarshalJSON(data []byte) error {
	var w wireRow
	err := json.Unmarshal(data, &w)
	*r = ResultRow{Metric: w.Metric, Goal: w.Goal.Goal, Step: float64(w.Step), Epoch: float64(w.Epoch), Values: w.Values, Source: w.Source, Peaks: w.Peaks, Final: w.Final}
	return err
}

// These errors mean that the best step may be in a file that could not be read.
var (
	// ErrIncomplete is for files that are lost, or that the run has probably not continued.
	ErrIncomplete = errors.New("some curves of the run are missing")
	errPending    = errors.New("some curves of the run are unreachable")
)

// Row returns an experiment's result row for a goal. It returns nil if the run has no value for the
// goal. The row of a run that has ended comes from the state, if it is stored there. Any other row
// is computed from the curves; if that fails for a running experiment, the stored row is returned.
func Row(ctx context.Context, charts Charts, v fsm.View, e *fsm.Experiment, metric string, goal fsm.Goal) (*ResultRow, error) {
	stored := Stored(e, metric, goal)
	a := v.Attempt(e.Token)
	canRead := a != nil && !a.FilesDeleted && charts != nil
	if !canRead || (stored != nil && !a.Open()) {
		return stored, nil
	}
	valuesUnknown := e.Training != nil && e.Results == nil
	if e.Results.HasSeveral() || valuesUnknown { // the curves would yield the luckiest training
		return stored, nil
	}
	q := Everything(a)
	q.Training = e.TrainingNumber
	row, _, err := ComputeRow(ctx, charts, q, GoalOf(e, metric, goal))
	if err != nil {
		row = nil
	}
	if row == nil && stored != nil {
		return stored, nil
	}
	return row, err
}

// GoalOf returns a goal under the name that a run's curves have for it. They lack the former name
// of a goal that has not been migrated.
func GoalOf(e *fsm.Experiment, metric string, goal fsm.Goal) Goal {
	if m := e.Results.Renamed(metric); m != nil {
		metric = m.Name
	}
	return Goal{metric, goal}
}

// ComputeRow returns the row of a goal in the history that q requests, or nil, and that history's
// series. With ErrIncomplete, they are those of the files that could be read.
func ComputeRow(ctx context.Context, charts Charts, q MetricsRequest, of Goal) (*ResultRow, []api.MetricSeries, error) {
	got, err := charts.Metrics(ctx, q)
	if err != nil {
		return nil, nil, fmt.Errorf("read the result row: %w", err)
	}
	if got.Pending {
		return nil, nil, errPending
	}
	of.Metric = Resolve(of.Metric, got.Series)
	rows, err := ReadRows(ctx, charts, q, got.Series, []Goal{of})
	// After a timeout, the series may be those of only some of the run's files.
	if err = errors.Join(err, ctx.Err()); err != nil {
		return nil, nil, err
	}
	if got.Incomplete {
		err = ErrIncomplete
	}
	if len(rows) == 0 {
		return nil, nil, err
	}
	return rows[0], got.Series, err
}

// Everything requests the summaries of all series in the history of an attempt.
func Everything(a *fsm.Attempt) MetricsRequest {
	return MetricsRequest{Attempt: a, History: true, From: math.Inf(-1), To: math.Inf(1)}
}

// Keys returns the keys of the series.
func Keys(list []api.MetricSeries) []string {
	keys := make([]string, len(list))
	for i := range list {
		keys[i] = list[i].Key
	}
	return keys
}

// ReadRows returns the rows of the history that q requests, given its series. A goal without a
// value has no row.
func ReadRows(ctx context.Context, charts Charts, q MetricsRequest, all []api.MetricSeries, goals []Goal) ([]*ResultRow, error) {
	q.Rows = slices.DeleteFunc(slices.Clone(goals), func(of Goal) bool { return !finite(bestOf(all, of)) })
	if len(q.Rows) == 0 {
		return nil, nil
	}
	got, err := charts.Metrics(ctx, q)
	if err != nil {
		return nil, fmt.Errorf("read the result row: %w", err)
	}
	for _, r := range got.Rows {
		if r.Source.File != "" { // only a joined series names its attempt
			r.Source.Attempt = cmp.Or(r.Source.Attempt, q.Attempt.Number)
		}
		r.addFinal(all)
	}
	return got.Rows, nil
}

// bestOf returns the best value of a goal, or NaN if it has none or has diverged.
func bestOf(all []api.MetricSeries, of Goal) float64 {
	i := slices.IndexFunc(all, func(s api.MetricSeries) bool { return s.Key == of.Metric })
	switch {
	case i < 0 || all[i].Diverged != nil:
		return math.NaN()
	case of.Goal == fsm.Min:
		return float64(all[i].Least)
	}
	return float64(all[i].Most)
}

// addFinal adds the test metrics that were measured only once. The script chose the model that it
// tested, so they are results of the run rather than of a step. A test before training is not one.
func (r *ResultRow) addFinal(all []api.MetricSeries) {
	keys := Keys(all)
	goal := &all[slices.Index(keys, r.Metric)]
	for i, split := range metricname.Splits(keys) {
		s := &all[i]
		if _, has := r.Values[s.Key]; has || split != metricname.SplitTest || s.Count-s.Gaps != 1 || !finite(float64(s.Last)) {
			continue
		}
		// Without a step, a final test is at step 0 or in the first row of its own file.
		if s.LastStep >= goal.LastStep || (s.File != goal.File && s.LastStep <= 1) {
			r.Values[s.Key] = float64(s.Last)
			r.Final = append(r.Final, s.Key)
		}
	}
}

// Compact returns the form in which the state stores the row next to the given metrics.
func (r *ResultRow) Compact(list []fsm.Metric) fsm.Row {
	row := fsm.Row{Metric: r.Metric, Goal: r.Goal, Step: fsm.Real(r.Step), Epoch: fsm.Real(r.Epoch), Values: make([]fsm.Real, len(list))}
	if len(r.Source.File) <= fsm.MaxSourceFile && utf8.ValidString(r.Source.File) {
		row.Source = r.Source
	}
	for i, m := range list {
		v, has := r.Values[m.Name]
		if !has {
			v = math.NaN()
		}
		row.Values[i] = fsm.Real(v)
		if slices.Contains(r.Final, m.Name) {
			row.Final |= 1 << i
		}
	}
	return row
}

// Expand is the inverse of ResultRow.Compact.
func Expand(row *fsm.Row, list []fsm.Metric) *ResultRow {
	r := &ResultRow{Metric: row.Metric, Goal: row.Goal, Step: float64(row.Step), Epoch: float64(row.Epoch), Values: map[string]float64{}}
	r.Source = row.Source
	for i, v := range row.Values {
		if !finite(float64(v)) {
			continue
		}
		r.Values[list[i].Name] = float64(v)
		if row.Final&(1<<i) != 0 {
			r.Final = append(r.Final, list[i].Name)
		}
	}
	return r
}

// Stored returns the row that the state holds for a goal, or nil.
func Stored(e *fsm.Experiment, metric string, goal fsm.Goal) *ResultRow {
	if row := e.ResultFor(metric, goal).Row; row != nil {
		return Expand(row, e.Results.Metrics)
	}
	return nil
}

const (
	// fillTime bounds how long a response waits for rows. Those that were computed are cached, so
	// the next request gets further.
	fillTime = 2 * time.Second
	// filledAtOnce is the number of runs that are read concurrently.
	filledAtOnce = 16
	// maxCachedValues bounds the cache to about 25 MB.
	maxCachedValues = 400_000
)

// Rows computes and caches the result rows of many runs. The zero value is ready to use.
type Rows struct {
	mu     sync.Mutex
	known  map[rowKey]cachedRow
	values int // in known
}

type rowKey struct {
	attempt  fsm.Token
	training int
	of       Goal
}

// cachedRow is valid as long as the experiment has the same results, which a reindex replaces.
type cachedRow struct {
	results *fsm.Results
	row     *ResultRow
}

// Fill returns the rows of the experiments. It omits those that have none or cannot be read in
// time. For running experiments it prefers the stored row, which agrees with their rank. The caller
// must not modify the rows.
func (c *Rows) Fill(ctx context.Context, charts Charts, v fsm.View, list []*fsm.Experiment, metric string, goal fsm.Goal) map[*fsm.Experiment]*ResultRow {
	ctx, cancel := context.WithTimeout(ctx, fillTime)
	defer cancel()
	found := make([]*ResultRow, len(list))
	var g errgroup.Group
	g.SetLimit(filledAtOnce)
	for i, e := range list {
		key := rowKey{e.Token, e.TrainingNumber, Goal{metric, goal}}
		known := false
		found[i] = Stored(e, metric, goal)
		if found[i] != nil {
			continue
		}
		found[i], known = c.get(key, e.Results)
		if known || ctx.Err() != nil {
			continue
		}
		g.Go(func() error {
			row, err := Row(ctx, charts, v, e, metric, goal)
			if a := v.Attempt(e.Token); err == nil && a != nil && !a.Open() {
				c.put(key, cachedRow{e.Results, row})
			}
			found[i] = row
			return nil // an unreadable run has no row
		})
	}
	_ = g.Wait()
	rows := make(map[*fsm.Experiment]*ResultRow, len(list))
	for i, e := range list {
		rows[e] = found[i]
	}
	maps.DeleteFunc(rows, func(_ *fsm.Experiment, r *ResultRow) bool { return r == nil })
	return rows
}

func (c *Rows) get(key rowKey, results *fsm.Results) (*ResultRow, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if x, known := c.known[key]; known && x.results.Equal(results) {
		return x.row, true
	}
	return nil, false
}

func (c *Rows) put(key rowKey, x cachedRow) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.known == nil || c.values >= maxCachedValues {
		c.known = map[rowKey]cachedRow{}
		c.values = 0
	}
	c.known[key] = x
	c.values++
	if x.row != nil {
		c.values += len(x.row.Values)
	}
}
