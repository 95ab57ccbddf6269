package output

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Limits of one request.
const (
	defaultPoints  = 500
	maxCompared    = 100
	comparedAtOnce = 16
)

// Metrics serves the curves of runs and the telemetry of machines.
type Metrics struct {
	*handler.Base
	Charts curves.Charts
}

// Get serves the series of one experiment.
func (s *Metrics) Get(w http.ResponseWriter, r *http.Request) error {
	of, err := parseAttemptQuery(s.View(r), r)
	if err != nil {
		return err
	}
	q, err := ParseMetrics(r.URL.Query())
	if err != nil {
		return err
	}
	if text := r.URL.Query().Get("offset"); text != "" {
		offset, err := strconv.ParseInt(text, 10, 64)
		if err != nil || offset < 0 || q.Smoothing > 0 || !math.IsInf(q.From, -1) || !math.IsInf(q.To, 1) {
			return api.NewError(http.StatusBadRequest, message.New("api.offset_of_values_invalid"))
		}
		q.Offset = &offset
	}
	m := api.Metrics{Experiment: of.e.ID, Series: []api.MetricSeries{}}
	q.Attempt = of.attempt
	if q.Attempt == nil { // not started yet
		return handler.Answer(w, http.StatusOK, m)
	}
	m.Attempt = q.Attempt.Number
	// Only a history tells trainings apart.
	byTraining := q.Training != 0 && of.e.Results.HasSeveral()
	got, err := s.curves(r.Context(), &m, q, of.number == 0 || byTraining)
	node := of.presenter.NodeName(q.Attempt.Node)
	switch {
	case q.Attempt.FilesDeleted:
		m.Error = m.Codes.Say("error", deleted(s.Cluster.State().View(), q.Attempt))
	case errors.Is(err, runs.ErrLost):
		m.Error = m.Codes.Say("error", message.Within(err))
	case errors.Is(err, fs.ErrNotExist):
		m.Error = m.Codes.Say("error", message.New("api.run_files_not_found", "node", node))
	case err != nil:
		return s.NotNow(r, err, message.New("api.metrics_unavailable", "node", node))
	}
	m.Series = api.NonNil(got.Series)
	m.Notes = got.Notes
	return handler.Answer(w, http.StatusOK, m)
}

// curves fetches the curves of an attempt, joined with earlier attempts unless a specific one was
// requested.
func (s *Metrics) curves(ctx context.Context, m *api.Metrics, q curves.MetricsRequest, whole bool) (curves.Curves, error) {
	if !whole {
		return curves.Single(ctx, s.Charts, q)
	}
	got, err := curves.Joined(ctx, s.Charts, q)
	if len(got.Attempts) > 1 {
		m.Attempts = got.Attempts
	}
	return got, err
}

// Compare serves the metrics of several experiments. An unreachable machine affects only its own
// experiments.
func (s *Metrics) Compare(w http.ResponseWriter, r *http.Request) error {
	presenter := present.New(s.View(r))
	q, err := ParseMetrics(r.URL.Query())
	if err != nil {
		return err
	}
	ids, err := handler.ParseIDs(r.URL.Query()["id"], maxCompared)
	if err != nil {
		return err
	}
	experiments := make([]*fsm.Experiment, len(ids))
	for i, id := range ids {
		if experiments[i], err = handler.Readable(presenter.View, id); err != nil {
			return err
		}
	}
	return handler.Answer(w, http.StatusOK, api.Comparison{Runs: s.curvesOfAll(r.Context(), presenter, experiments, q, s.draw)})
}

// ParseMetrics parses the keys, training, points, range and smoothing in a query.
func ParseMetrics(v url.Values) (curves.MetricsRequest, error) {
	q := curves.MetricsRequest{From: math.Inf(-1), To: math.Inf(1), Points: defaultPoints}
	for _, word := range v["keys"] {
		for one := range strings.SplitSeq(word, ",") {
			if one != "" {
				q.Keys = append(q.Keys, one)
			}
		}
	}
	q.Keys = append(q.Keys, v["key"]...) // not split: a name may contain a comma
	var err error
	if v.Get("training") == "each" {
		q.Training = curves.EachTraining
	} else if q.Training, err = handler.BoundedInt(v, "training", 0, 0, fsm.MaxTrainings); err != nil {
		return q, err
	}
	if text := v.Get("points"); text != "" {
		if q.Points, err = strconv.Atoi(text); err != nil || q.Points < 0 || q.Points > curves.MaxPoints {
			return q, api.NewError(http.StatusBadRequest, message.New("api.number_out_of_range", "field", "points", "min", 0, "max", curves.MaxPoints), message.New("api.zero_points"))
		}
	}
	for name, to := range map[string]*float64{"from": &q.From, "to": &q.To} {
		if text := v.Get(name); text != "" {
			if *to, err = strconv.ParseFloat(text, 64); err != nil || math.IsNaN(*to) {
				return q, api.NewError(http.StatusBadRequest, message.New("api.step_invalid", "field", name))
			}
		}
	}
	if text := v.Get("smoothing"); text != "" {
		if q.Smoothing, err = strconv.ParseFloat(text, 64); err != nil || !(q.Smoothing >= 0 && q.Smoothing <= metrics.MaxSmoothing) {
			return q, api.NewError(http.StatusBadRequest, message.New("api.number_out_of_range", "field", "smoothing", "min", 0, "max", metrics.MaxSmoothing), message.New("api.smoothing_example"))
		}
	}
	return q, nil
}
