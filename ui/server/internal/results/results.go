// Package results serves the routes that rank and compare experiments: result tables, sweeps and
// diffs.
package results

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/code"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/live"
	"github.com/deveronica/cvlab/ui/server/internal/output"
)

// Handlers serves the result routes.
type Handlers struct {
	*handler.Base
	Live    *live.Status
	Logs    *output.Logs
	Metrics *output.Metrics
	Code    *code.Service

	submissions  present.Cache
	rows         curves.Rows
	fingerprints fingerprintCache
}

// Presenter returns a Presenter that can search commits, and reuses what earlier requests parsed.
func (s *Handlers) Presenter(ctx context.Context, v fsm.View) *present.Presenter {
	p := present.New(v)
	p.Cache = &s.submissions
	p.Commit = func(e *fsm.Experiment) string {
		digest := v.Spec(e).Code
		if digest == "" {
			return ""
		}
		return s.readSource(ctx, v, e, part{read: s.readCommit}, "commit "+digest, &s.fingerprints).id
	}
	return p
}

// Table serves a table of results. The analysis covers all matches, regardless of the table's
// limit.
func (s *Handlers) Table(w http.ResponseWriter, r *http.Request) error {
	presenter := s.Presenter(r.Context(), s.View(r))
	q, err := present.ParseQuery(r.URL.Query(), handler.CallerOf(r).User, s.Cluster.Now())
	if err != nil {
		return err
	}
	points, err := output.ParseMetrics(r.URL.Query())
	if err != nil {
		return err
	}
	found, missing, err := findResults(presenter, q, r.URL.Query()["id"])
	if err != nil {
		return err
	}
	ranking, err := requestedRanking(r.URL.Query(), rankingOfAll(presenter.View, found, q))
	if err != nil {
		return err
	}
	out := api.ResultTable{Ranking: ranking, Total: len(found), Missing: missing, Runs: []api.ResultRow{}, Curves: []api.Metrics{}, Index: presenter.View.Index()}
	trainings := presenter.Trainings(q, found...)
	trials := s.trials(r.Context(), presenter, trainings, ranking)
	table := analysis.NewTable(trials)
	out.Keys = table.Keys()
	out.Same = table.Same()
	if out.Ranking != nil && handler.Flag(r, "analysis") {
		notes := analysis.TrainingNotes(presenter.View, trainings)
		if analysis.HasNumbered(trainings) {
			notes = append(notes, message.New("training.inferred"))
		}
		out.Analysis = new(table.Analyze(out.Ranking, notes...))
	}
	indexes := map[uint64][]int{} // of each run's trainings
	for i, e := range trainings {
		indexes[e.ID] = append(indexes[e.ID], i)
	}
	var shown, shownTrainings []*fsm.Experiment
	for _, run := range bestFirst(found, ranking)[:min(q.Limit, len(found))] {
		shown = append(shown, found[run])
		for _, i := range indexes[found[run].ID] {
			shownTrainings = append(shownTrainings, trainings[i])
		}
	}
	rows := s.rowsOf(r.Context(), presenter.View, shownTrainings, ranking)
	rowOf := func(e *fsm.Experiment, i int) api.ResultRow {
		row := resultOf(presenter, e, ranking, rows[e])
		row.Settings = table.Settings(i)
		row.Setup = trials[i].Setup
		if t := trainings[i].Training; t != nil && !e.Results.HasSeveral() {
			row.Unfinished = t.State.Unfinished()
		}
		return row
	}
	for _, e := range shown {
		row := rowOf(e, indexes[e.ID][0])
		for _, i := range indexes[e.ID] {
			if trainings[i].TrainingNumber > 0 {
				row.Settings = present.SharedSettings(trainings[i], row.Settings)
				row.Trainings = append(row.Trainings, rowOf(trainings[i], i))
			}
		}
		out.Runs = append(out.Runs, row)
	}
	resolve := r.URL.Query()["resolve"]
	describeMetrics(&out, shownTrainings, resolve[:min(len(resolve), maxResolved)])
	if r.URL.Query().Get("points") != "" {
		out.Curves = s.Metrics.FirstCurves(r.Context(), presenter, shown, cmp.Or(out.Ranking, &api.Ranking{}).Metric, points)
	}
	return handler.Answer(w, http.StatusOK, out)
}

func (s *Handlers) trials(ctx context.Context, presenter *present.Presenter, trainings []*fsm.Experiment, by *api.Ranking) []analysis.Trial {
	trials := make([]analysis.Trial, len(trainings))
	settings := presenter.Parameters(trainings)
	setups := s.Setups(ctx, presenter, trainings)
	for i, e := range trainings {
		reached := analysis.ResultOf(e, by)
		t := &trials[i]
		*t = analysis.Trial{
			ID: e.ID, Settings: settings[i], Setup: setups[i], Value: reached.Value,
			Outcome: analysis.OutcomeOf(e, reached), Interrupted: presenter.Interrupted(e),
		}
		_, t.Options = presenter.Submitted(e)
		t.Options = slices.AppendSeq(slices.Clip(t.Options), maps.Keys(presenter.Variables(e)))
		if e.Training == nil {
			continue
		}
		for _, p := range e.Training.Params { // the script sets these, so a sweep cannot
			t.Options = append(slices.Clip(t.Options), p.Key)
		}
		if e.Training.Averaged {
			t.RunMean = new(analysis.Value(presenter.View.Experiment(e.ID), by))
		}
	}
	return trials
}

// findResults returns the experiments that match a query, in submission order. If numbers is not
// empty, it considers only those IDs.
func findResults(presenter *present.Presenter, q present.Query, numbers []string) (found []*fsm.Experiment, missing []uint64, err error) {
	missing = []uint64{}
	if len(numbers) == 0 {
		for e := range presenter.View.Experiments() {
			if !e.Hidden && presenter.Matches(e, q, "") {
				found = append(found, e)
			}
		}
		return found, missing, nil
	}
	ids, err := handler.ParseIDs(numbers, present.MaxLimit)
	if err != nil {
		return nil, nil, err
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if e := presenter.View.Experiment(id); e == nil || e.Hidden {
			missing = append(missing, id)
		} else if presenter.Matches(e, q, "") {
			found = append(found, e)
		}
	}
	return found, missing, nil
}

// rankingOfAll returns the sweep's ranking if all experiments belong to one sweep and the query is
// not for an entire project. Otherwise it returns the ranking of the newest experiment's project.
func rankingOfAll(v fsm.View, found []*fsm.Experiment, q present.Query) *api.Ranking {
	rankings := analysis.ProjectRankings(v)
	if len(found) == 0 {
		if v.HidesProject(q.Project) {
			return nil
		}
		return rankings.In(v.ViewerScope(q.Project))
	}
	newest := found[len(found)-1]
	if found[0].Batch == newest.Batch && (q.Sweep != 0 || q.Project == "") {
		return analysis.SweepRanking(v, batchOf(v, newest), found, rankings.Of(newest))
	}
	return analysis.RankingFor(found, rankings.OfAll(found))
}

// bestFirst returns the indexes of the runs in the order of api.ResultTable.
func bestFirst(runs []*fsm.Experiment, r *api.Ranking) []int {
	order, values := make([]int, len(runs)), make([]float64, len(runs))
	for i, e := range runs {
		order[i] = i
		values[i] = analysis.Value(e, r)
	}
	slices.SortFunc(order, func(a, b int) int {
		switch x, y := values[a], values[b]; {
		case analysis.Better(r, x, y):
			return -1
		case analysis.Better(r, y, x):
			return 1
		case x == y: // the earlier one wins a tie, as elsewhere
			return a - b
		}
		return b - a
	})
	return order
}

func resultOf(presenter *present.Presenter, e *fsm.Experiment, by *api.Ranking, read *curves.ResultRow) api.ResultRow {
	x := presenter.Experiment(e)
	reached := analysis.ResultOf(e, by)
	row := api.ResultRow{
		ID: x.ID, Name: x.Name, Label: x.Label, Project: x.Project, User: x.User, Status: x.Status, Outcome: string(analysis.OutcomeOf(e, reached)), Sweep: x.Sweep, Attempt: x.Attempt, Node: x.Node, Tags: x.Tags,
		Metrics: x.OwnMetrics(), Value: api.Number(reached.Value), CreatedAt: x.CreatedAt, StartedAt: x.StartedAt, EndedAt: x.EndedAt,
		Interrupted: presenter.Interrupted(e), Training: e.TrainingNumber, Result: present.Result(e, by, read),
	}
	if training := presenter.Evaluated(e); training != nil {
		row.Evaluates = training.ID
	}
	return row
}
