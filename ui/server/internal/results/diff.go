package results

import (
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strconv"

	"github.com/gorilla/mux"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Diff reports the differences between two experiments. Unreachable parts are named and do not
// block the rest.
func (s *Handlers) Diff(w http.ResponseWriter, r *http.Request) error {
	presenter := present.New(s.View(r))
	a, err := handler.ExperimentOf(presenter.View, r)
	if err != nil {
		return err
	}
	b, err := handler.ExperimentNumbered(presenter.View, mux.Vars(r)["other"])
	if err != nil {
		return err
	}
	out := api.Diff{A: a.ID, B: b.ID, Best: bestValues(presenter.View, a, b)}
	out.Parts = s.compare(r.Context(), presenter, []*fsm.Experiment{a, b})
	if out.Config, err = presenter.ConfigDiff(a, b); err != nil {
		return err
	}
	out.Machine = presenter.MachineDiff(a, b)
	out.Results = presenter.ResultDiff(a, b)
	var notes []message.Message
	metrics, err := s.metricDiff(r.Context(), presenter, a, b)
	if err != nil {
		notes = append(notes, message.New("api.diff_metrics_failed", "error", err))
	}
	out.Results = append(out.Results, metrics...)
	if out.Code, err = s.Code.Diff(r, presenter, a, b); err != nil {
		why := message.Of(err)
		if refusal, ok := errors.AsType[*api.Error](err); ok {
			why = refusal.Codes.Of("detail", refusal.Detail)
		}
		notes = append(notes, message.New("api.diff_code_failed", "error", why))
	}
	out.Interrupted = out.Codes.Say("interrupted", interruptedNote(presenter, a, b))
	out.Notes = out.Codes.SayAll("notes", notes)
	return handler.Answer(w, http.StatusOK, out)
}

// bestValues returns the results of two experiments by their common goal, or nil if they have none.
func bestValues(v fsm.View, a, b *fsm.Experiment) *api.DiffValue {
	ranking := rankingOfAll(v, []*fsm.Experiment{a, b}, present.Query{})
	text := func(e *fsm.Experiment) message.Message {
		switch result := analysis.ResultOf(e, ranking); {
		case result.Diverged:
			return message.New("table.diverged")
		case math.IsNaN(result.Value):
			return message.Message{}
		default:
			return message.Plain(strconv.FormatFloat(result.Value, 'g', 6, 64))
		}
	}
	var row api.DiffValue
	row.A, row.B = row.Codes.Say("a", text(a)), row.Codes.Say("b", text(b))
	if ranking == nil || row.A+row.B == "" {
		return nil
	}
	key := message.New("comparison.best", "metric", ranking.Metric)
	if ranking.Guessed {
		key = message.New("comparison.best_guessed", "metric", ranking.Metric)
	}
	row.Key = row.Codes.Say("key", key)
	return &row
}

// metricDiff compares the last values.
func (s *Handlers) metricDiff(ctx context.Context, presenter *present.Presenter, a, b *fsm.Experiment) ([]api.DiffValue, error) {
	last := [2]map[string]string{{}, {}}
	var keys []string
	for i, e := range []*fsm.Experiment{a, b} {
		attempt := presenter.View.Attempt(e.Token)
		if attempt == nil {
			continue
		}
		got, err := curves.Joined(ctx, s.Metrics.Charts, curves.Everything(attempt))
		if err != nil {
			return nil, message.Err("api.diff_metrics_unavailable", "experiment", e.ID)
		}
		for _, m := range got.Series {
			keys = append(keys, m.Key)
			last[i][m.Key] = strconv.FormatFloat(float64(m.Last), 'g', 6, 64)
		}
	}
	slices.Sort(keys)
	var rows []api.DiffValue
	for _, k := range slices.Compact(keys) {
		rows = append(rows, present.DiffRow(k, last[0][k], last[1][k]))
	}
	return present.Differing(rows...), nil
}

func (s *Handlers) Differences(w http.ResponseWriter, r *http.Request) error {
	ids, err := handler.ParseIDs(r.URL.Query()["id"], maxDiffered)
	if err != nil {
		return err
	}
	presenter := present.New(s.View(r))
	runs, flat := make([]*fsm.Experiment, len(ids)), make([][]fsm.Param, len(ids))
	for i, id := range ids {
		e, err := handler.Readable(presenter.View, id)
		if err != nil {
			return err
		}
		runs[i] = e
		if flat[i], err = present.Settings(presenter.Spec(e), e.Ordinal); err != nil {
			return err
		}
	}
	presenter.Actual(runs, flat)
	return handler.Answer(w, http.StatusOK, present.Differences(ids, flat))
}

// Limits of one request.
const (
	maxDiffered = 1000 // by config, which needs no other machine
)
