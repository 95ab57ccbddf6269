package kitapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// UpstreamAnswer is the envelope of cvlab-kit's answers about projects and runs.
type UpstreamAnswer[T any] struct {
	Data T            `json:"data"`
	Meta upstreamMeta `json:"meta"`
}

type upstreamMeta struct {
	Timestamp string `json:"timestamp"`
	Version   string `json:"version"` // of the shape
	Message   string `json:"message,omitempty"`
}

func enveloped[T any](data T, message string) UpstreamAnswer[T] {
	return UpstreamAnswer[T]{data, upstreamMeta{time.Now().UTC().Format("2006-01-02T15:04:05.000000Z"), "1.0", message}}
}

// UpstreamProject is cvlab-kit's answer to a question for a project.
type UpstreamProject struct {
	Project     string        `json:"project"`
	Count       int           `json:"experiment_count"`
	Experiments []upstreamRun `json:"experiments"`
}

type upstreamRun struct {
	Name            string         `json:"run_name"`
	Status          string         `json:"status"`
	StartedAt       *string        `json:"started_at"`
	FinishedAt      *string        `json:"finished_at"`
	LastUpdated     string         `json:"last_updated"`
	ConfigPath      string         `json:"config_path"` // where to ask for it
	MetricsPath     string         `json:"metrics_path"`
	TotalSteps      int            `json:"total_steps"`
	Hyperparameters map[string]any `json:"hyperparameters"` // the config
	Final           map[string]any `json:"final_metrics"`
	Max             map[string]any `json:"max_metrics"`
	Min             map[string]any `json:"min_metrics"`
	Mean            map[string]any `json:"mean_metrics"` // not kept: always empty
	Reproducibility map[string]any `json:"reproducibility"`
	Notes           string         `json:"notes"`
	Tags            []string       `json:"tags"`
}

// lastValues gives the newest value of each metric.
func lastValues(r *fsm.Results) map[string]any {
	return valuesOf(r, func(m *fsm.Metric) fsm.Real { return m.Last })
}

func valuesOf(r *fsm.Results, which func(*fsm.Metric) fsm.Real) map[string]any {
	out := map[string]any{}
	if r != nil {
		for i := range r.Metrics {
			out[r.Metrics[i].Name] = which(&r.Metrics[i])
		}
	}
	return out
}

// Project answers GET /api/projects/{name}/experiments.
func (s *Handlers) Project(w http.ResponseWriter, r *http.Request) error {
	name := handler.PathValue(r, "name")
	presenter := present.New(s.View(r))
	out := UpstreamProject{Project: name}
	for e := range presenter.View.Newest() {
		if e.Hidden || e.Project != name {
			continue
		}
		out.Count++
		if len(out.Experiments) < present.MaxLimit {
			out.Experiments = append(out.Experiments, runOf(presenter, e))
		}
	}
	if out.Count == 0 {
		return handler.NoProject(name)
	}
	return handler.Answer(w, http.StatusOK, enveloped(out, message.New("api.kit_experiments", "project", name).String()))
}

func runOf(presenter *present.Presenter, e *fsm.Experiment) upstreamRun {
	run := upstreamRun{
		Name: presenter.Name(e), Status: upstreamStatus(e.Status), StartedAt: isoWhen(e.StartedAt), FinishedAt: isoWhen(e.EndedAt),
		LastUpdated: isoTime(slices.MaxFunc([]time.Time{e.CreatedAt, e.StartedAt, e.EndedAt}, time.Time.Compare)),
		ConfigPath:  api.QueuePath(e.ID, "/config"), MetricsPath: api.QueuePath(e.ID, "/metrics"),
		Hyperparameters: hyperparameters(presenter, e), Final: lastValues(e.Results),
		Max:  valuesOf(e.Results, func(m *fsm.Metric) fsm.Real { return m.Max }),
		Min:  valuesOf(e.Results, func(m *fsm.Metric) fsm.Real { return m.Min }),
		Mean: map[string]any{}, Reproducibility: map[string]any{}, Notes: e.Notes, Tags: api.NonNil(e.Tags),
	}
	if e.Results != nil {
		run.TotalSteps = e.Results.Epoch
	}
	if a := presenter.View.Attempt(e.Token); a != nil && a.KitCode != "" {
		run.Reproducibility["git_commit"] = a.KitCode
	}
	return run
}

// hyperparameters is the config of one experiment of a sweep, as data.
func hyperparameters(presenter *present.Presenter, e *fsm.Experiment) map[string]any {
	out := map[string]any{}
	asked := presenter.Spec(e)
	if text, err := present.Config(asked, e.Ordinal, false); err == nil {
		var config map[string]any
		if yaml.Unmarshal([]byte(text), &config) == nil {
			for key, value := range config {
				if _, err := json.Marshal(value); err == nil { // JSON has no NaN, and no keys that are numbers
					out[key] = value
				}
			}
		}
	}
	for _, p := range asked.Params(e.Ordinal) {
		if _, there := out[p.Key]; !there {
			out[p.Key] = p.Value
		}
	}
	return out
}

// UpstreamRows are a run's curves as rows of its CSV, or as series where as_dict was asked for.
type UpstreamRows struct {
	Data    []map[string]any `json:"data,omitempty"`
	Columns []string         `json:"columns,omitempty"`
	Path    string           `json:"file_path,omitempty"`
	Steps   []any            `json:"steps,omitempty"`
	Series  map[string][]any `json:"series,omitempty"`
	// Of these two, cvlab-kit gives the first when certain metrics were asked for, and the second otherwise.
	Points *int `json:"total_points,omitempty"`
	Total  *int `json:"total_steps,omitempty"`
}

// Metrics answers GET /api/runs/{name}/{run}/metrics.
func (s *Handlers) Metrics(w http.ResponseWriter, r *http.Request) error {
	project, run, v := handler.PathValue(r, "name"), handler.PathValue(r, "run"), r.URL.Query()
	points, err := handler.BoundedInt(v, "downsample", curves.MaxPoints, 0, curves.MaxPoints)
	if err != nil {
		return err
	}
	presenter := present.New(s.View(r))
	a := runNamed(presenter, project, run)
	if a == nil {
		return api.NewError(http.StatusNotFound, message.New("api.kit_run_not_found", "project", message.Clip(project, 100), "run", message.Clip(run, 100)), message.New("api.kit_list_runs"))
	}
	q := curves.MetricsRequest{Attempt: a, Keys: v["metrics"], From: math.Inf(-1), To: math.Inf(1), Points: cmp.Or(points, curves.MaxPoints)}
	got, err := curves.Joined(r.Context(), s.Charts, q)
	if errors.Is(err, runs.ErrLost) {
		return api.NewError(http.StatusGone, message.Within(err))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return s.NotNow(r, err, message.New("api.metrics_unavailable", "node", presenter.NodeName(a.Node)))
	}
	if len(got.Series) == 0 {
		return api.NewError(http.StatusNotFound, message.New("api.kit_csv_not_found", "project", message.Clip(project, 100), "run", message.Clip(run, 100)))
	}
	asDict, _ := strconv.ParseBool(cmp.Or(v.Get("as_dict"), "false"))
	return handler.Answer(w, http.StatusOK, enveloped(rowsOf(got.Series, len(q.Keys) > 0, asDict), ""))
}

// runNamed gives the newest attempt of the newest experiment of a name, or of a number.
func runNamed(presenter *present.Presenter, project, run string) *fsm.Attempt {
	for e := range presenter.View.Newest() {
		if !e.Hidden && e.Project == project && (presenter.Name(e) == run || strconv.FormatUint(e.ID, 10) == run) {
			if a := presenter.View.Attempt(e.Token); a != nil {
				return a
			}
		}
	}
	return nil
}

// rowsOf joins series by their steps. What a step has no value for is an empty text, as an empty cell of a CSV is there.
func rowsOf(series []api.MetricSeries, chosen, asDict bool) UpstreamRows {
	rows := map[api.Number][]map[string]any{} // several for a repeated step
	out := UpstreamRows{Columns: []string{"step"}}
	for _, s := range series {
		out.Columns = append(out.Columns, s.Key)
		seen := map[api.Number]int{}
		for i, step := range s.Steps {
			if math.IsNaN(float64(step)) {
				continue // which would be no row, and a different one each time
			}
			if len(rows[step]) == seen[step] {
				rows[step] = append(rows[step], map[string]any{"step": step})
			}
			rows[step][seen[step]][s.Key] = s.Values[i]
			seen[step]++
		}
	}
	steps := make([]api.Number, 0, len(rows))
	for step := range rows {
		steps = append(steps, step)
	}
	slices.Sort(steps)
	for _, step := range steps {
		out.Data = append(out.Data, rows[step]...)
	}
	for _, row := range out.Data {
		for _, key := range out.Columns {
			if _, there := row[key]; !there {
				row[key] = ""
			}
		}
	}
	total := len(out.Data)
	if !chosen {
		out.Total, out.Path = &total, series[0].File
		return out
	}
	out.Points = &total
	if !asDict {
		return out
	}
	dict := UpstreamRows{Points: &total, Series: map[string][]any{}}
	for _, row := range out.Data {
		dict.Steps = append(dict.Steps, row["step"])
		for _, key := range out.Columns[1:] {
			dict.Series[key] = append(dict.Series[key], row[key])
		}
	}
	return dict
}
