package results

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/table"
)

// meansTime is how long Means waits for rows that must be read from files. Clients time out after
// 15 s.
const meansTime = 10 * time.Second

// Means serves the mean and standard deviation of metrics over groups of experiments.
func (s *Handlers) Means(w http.ResponseWriter, r *http.Request) error {
	presenter := s.Presenter(r.Context(), s.View(r))
	v := r.URL.Query()
	o := api.TableOptions{
		By: v["by"], Metrics: v["metric"], Rank: v.Get("rank"), Goal: v.Get("goal"), At: v.Get("at"),
		Include: v["include"], Sort: v.Get("sort"), Percent: handler.Flag(r, "percent"),
	}
	digits, err := handler.BoundedInt(v, "digits", -1, 0, table.MaxDigits)
	if err != nil {
		return err
	}
	if digits >= 0 {
		o.Digits = &digits
	}
	render, err := table.Renderer(cmp.Or(v.Get("format"), api.FormatMarkdown))
	if err != nil {
		return err
	}
	language := message.Language(cmp.Or(v.Get("language"), "en"))
	if language != message.English && language != message.Korean {
		return api.NewError(http.StatusBadRequest, message.New("report.choice_invalid", "option", "language", "choices", []string{"en", "ko"}))
	}
	runs, q, err := s.selectRuns(presenter, r)
	if err != nil {
		return err
	}
	runs = presenter.Trainings(q, runs...)
	ctx, cancel := context.WithTimeout(r.Context(), meansTime)
	defer cancel()
	out, err := table.Build(ctx, s, presenter, runs, rankingOfAll(presenter.View, runs, q), o)
	if err != nil {
		return err
	}
	if v.Get("format") != "" {
		out.Text = render(&out, language)
	}
	return handler.Answer(w, http.StatusOK, out)
}

// selectRuns returns the experiments that a request for means selects. Unlike a list, it fails if
// there are none or if a named one is unreadable, since a mean would hide that.
func (s *Handlers) selectRuns(presenter *present.Presenter, r *http.Request) ([]*fsm.Experiment, present.Query, error) {
	view := presenter.View
	v := r.URL.Query()
	q, err := present.ParseQuery(url.Values{
		"project": v["project"], "user": v["user"], "status": v["status"], "text": v["text"], "zone": v["zone"],
	}, handler.CallerOf(r).User, s.Cluster.Now())
	if err != nil {
		return nil, q, err
	}
	if q.Project+q.User+strings.TrimSpace(q.Text)+v.Get("sweep")+v.Get("id")+v.Get("status") == "" {
		return nil, q, api.NewError(http.StatusBadRequest, message.New("table.select", "projects", table.Offer(projectNames(view))))
	}
	runs, missing, err := findResults(presenter, q, v["id"])
	if err == nil && len(missing) > 0 {
		err = handler.NoExperiment(missing[0])
	}
	if err != nil {
		return nil, q, err
	}
	if v.Get("sweep") != "" {
		batches := map[uint64]bool{}
		for word := range strings.SplitSeq(strings.Join(v["sweep"], ","), ",") {
			e, err := handler.ExperimentNumbered(view, word)
			if err != nil {
				return nil, q, err
			}
			batches[e.Batch] = true
			q.Sweep = e.Batch
		}
		runs = slices.DeleteFunc(runs, func(e *fsm.Experiment) bool { return !batches[e.Batch] })
	}
	runs = slices.DeleteFunc(runs, func(e *fsm.Experiment) bool { return !q.HasStatus(e.Status) })
	if len(runs) > 0 {
		return runs, q, nil
	}
	if names := projectNames(view); q.Project != "" && len(names) > 0 && !slices.Contains(names, q.Project) {
		return nil, q, api.NewError(http.StatusNotFound, message.New("table.project_unknown", "project", message.Clip(q.Project, 100), "projects", table.Offer(names)))
	}
	return nil, q, api.NewError(http.StatusNotFound, message.New("table.no_runs"))
}

// projectNames returns the projects that have readable experiments.
func projectNames(v fsm.View) []string {
	names := map[string]bool{}
	for e := range v.Experiments() {
		if !e.Hidden {
			names[e.Project] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// Settings implements table.Source.
func (*Handlers) Settings(presenter *present.Presenter, runs []*fsm.Experiment) [][]fsm.Param {
	return presenter.Parameters(runs)
}

// Rows implements table.Source. Each Fill gives up after a moment, which suits a list. A mean needs
// all rows, so if ctx has a deadline, Rows continues for as long as it makes progress.
func (s *Handlers) Rows(ctx context.Context, v fsm.View, runs []*fsm.Experiment, r *api.Ranking) map[*fsm.Experiment]*curves.ResultRow {
	_, patient := ctx.Deadline()
	all := map[*fsm.Experiment]*curves.ResultRow{}
	left := slices.Clone(runs)
	for {
		rows := s.rows.Fill(ctx, s.Metrics.Charts, v, left, r.Metric, fsm.Goal(r.Goal))
		maps.Copy(all, rows)
		before := len(left)
		left = slices.DeleteFunc(left, func(e *fsm.Experiment) bool { return rows[e] != nil })
		if !patient || len(left) == 0 || len(left) == before || ctx.Err() != nil {
			return all
		}
	}
}

// Summaries implements table.Source.
func (s *Handlers) Summaries(ctx context.Context, presenter *present.Presenter, runs []*fsm.Experiment) [][]api.MetricSeries {
	all := make([][]api.MetricSeries, 0, len(runs))
	for len(all) < len(runs) && ctx.Err() == nil { // FirstCurves reads a limited number of runs
		for _, m := range s.Metrics.FirstCurves(ctx, presenter, runs[len(all):], "", curves.MetricsRequest{}) {
			all = append(all, m.Series)
		}
	}
	return all
}
