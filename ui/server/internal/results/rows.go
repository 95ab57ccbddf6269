package results

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// ResultOf returns the result row of one run with the text of its line, and reads its curves if
// necessary. If they cannot be read in time, the row is partial.
func (s *Handlers) ResultOf(ctx context.Context, presenter *present.Presenter, e *fsm.Experiment) *api.Result {
	by := presenter.Ranking(e)
	row := s.rowOf(ctx, presenter.View, e, by)
	result := present.Result(e, by, row)
	if row != nil && result.Source != nil && result.Source.Line > 0 {
		ctx, cancel := context.WithTimeout(ctx, liveRowTimeout)
		defer cancel()
		result.Source.Text = s.Logs.LineOf(ctx, presenter.View, e, row.Source)
	}
	return result
}

func (s *Handlers) rowOf(ctx context.Context, v fsm.View, e *fsm.Experiment, by *api.Ranking) *curves.ResultRow {
	if by == nil || e.Status != fsm.Running {
		return s.rowsOf(ctx, v, []*fsm.Experiment{e}, by)[e]
	}
	// The stored row of a running experiment lags behind its charts.
	ctx, cancel := context.WithTimeout(ctx, liveRowTimeout)
	defer cancel()
	row, err := curves.Row(ctx, s.Metrics.Charts, v, e, by.Metric, fsm.Goal(by.Goal))
	if err != nil {
		s.Log.DebugContext(ctx, "cannot read a result row", "experiment", e.ID, "error", err)
	}
	return row
}

// liveRowTimeout limits how long an unreachable machine delays an experiment's details.
const liveRowTimeout = time.Second

func (s *Handlers) rowsOf(ctx context.Context, v fsm.View, list []*fsm.Experiment, by *api.Ranking) map[*fsm.Experiment]*curves.ResultRow {
	if by == nil {
		return nil
	}
	return s.rows.Fill(ctx, s.Metrics.Charts, v, list, by.Metric, fsm.Goal(by.Goal))
}

// requestedRanking applies a query's metric and goal to the default ranking, which may be nil.
func requestedRanking(query url.Values, usual *api.Ranking) (*api.Ranking, error) {
	r := api.Ranking{Metric: query.Get("metric"), Goal: query.Get("goal")}
	if err := handler.CheckText("metric", r.Metric, fsm.MaxMetricName); err != nil {
		return nil, err
	}
	switch {
	case r.Metric == "" && (r.Goal == "" || usual == nil):
		return usual, nil
	case r.Metric == "":
		r.Metric = usual.Metric
	case r.Goal != "":
	case usual != nil && usual.Metric == r.Metric:
		r.Goal = usual.Goal
	default:
		r.Goal = string(metricname.GuessGoal(r.Metric))
	}
	if r.Goal != string(fsm.Min) && r.Goal != string(fsm.Max) {
		return nil, api.NewError(http.StatusBadRequest, message.New("state.project_without_goal", "metric", r.Metric), message.Message{})
	}
	return &r, nil
}

// maxResolved is the maximum number of names that one request resolves. Saved views have far fewer.
const maxResolved = 500

// describeMetrics fills in a table's Goals, and its Resolved for the given names.
func describeMetrics(t *api.ResultTable, runs []*fsm.Experiment, resolve []string) {
	t.Goals, t.Resolved = map[string]string{}, map[string]string{}
	for _, e := range runs {
		for _, name := range e.Results.Names() {
			if _, known := t.Goals[name]; !known {
				t.Goals[name] = string(metricname.GuessGoal(name))
			}
		}
	}
	names := slices.Collect(maps.Keys(t.Goals))
	maps.DeleteFunc(t.Goals, func(_, goal string) bool { return goal == "" })
	if t.Ranking != nil {
		if name := metricname.Match(t.Ranking.Metric, names); name != "" {
			t.Goals[name] = t.Ranking.Goal
		}
	}
	for _, asked := range resolve {
		if name := metricname.Match(asked, names); name != "" {
			t.Resolved[asked] = name
		}
	}
}
