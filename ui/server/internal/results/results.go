// Package results serves the routes that rank and compare experiments: result tables, sweeps and
// diffs.
package results

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/deveronica/cvlab/fsm"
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
	trials, settings := make([]analysis.Trial, len(found)), presenter.Parameters(found)
	setups := s.Setups(r.Context(), presenter, found)
	for i, e := range found {
		reached := analysis.ResultOf(e, out.Ranking)
		trials[i] = analysis.Trial{ID: e.ID, Setup: setups[i], Value: reached.Value, Outcome: analysis.OutcomeOf(e, reached), Interrupted: presenter.Interrupted(e)}
		_, trials[i].Options = presenter.Submitted(e)
		trials[i].Settings = settings[i]
	}
	table := analysis.NewTable(trials)
	out.Keys, out.Same = table.Keys(), table.Same()
	if out.Ranking != nil && handler.Flag(r, "analysis") {
		out.Analysis = new(table.Analyze(out.Ranking))
	}
	var shown []*fsm.Experiment
	for _, i := range bestFirst(trials, out.Ranking)[:min(q.Limit, len(trials))] {
		shown, out.Runs = append(shown, found[i]), append(out.Runs, resultOf(presenter, found[i], trials[i], table.Settings(i)))
	}
	rows := s.rowsOf(r.Context(), presenter.View, shown, ranking)
	for i, e := range shown {
		out.Runs[i].Result = present.Result(e, ranking, rows[e.ID])
		if training := presenter.Evaluated(e); training != nil {
			out.Runs[i].Evaluates = training.ID
		}
	}
	resolve := r.URL.Query()["resolve"]
	describeMetrics(&out, shown, resolve[:min(len(resolve), maxResolved)])
	if r.URL.Query().Get("points") != "" {
		out.Curves = s.Metrics.FirstCurves(r.Context(), presenter, shown, cmp.Or(out.Ranking, &api.Ranking{}).Metric, points)
	}
	return handler.Answer(w, http.StatusOK, out)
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
		return rankings(q.Project)
	}
	newest := found[len(found)-1]
	if found[0].Batch == newest.Batch && (q.Sweep != 0 || q.Project == "") {
		return analysis.SweepRanking(v, batchOf(v, newest), found, rankings(newest.Project))
	}
	return analysis.RankingFor(found, rankings(newest.Project))
}

// bestFirst returns the indexes of the trials in the order of api.ResultTable.
func bestFirst(trials []analysis.Trial, r *api.Ranking) []int {
	order := make([]int, len(trials))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int {
		switch x, y := trials[a].Value, trials[b].Value; {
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

func resultOf(presenter *present.Presenter, e *fsm.Experiment, t analysis.Trial, settings api.Params) api.ResultRow {
	x := presenter.Experiment(e)
	return api.ResultRow{
		ID: x.ID, Name: x.Name, Project: x.Project, User: x.User, Status: x.Status, Outcome: string(t.Outcome), Sweep: x.Sweep, Attempt: x.Attempt, Node: x.Node, Tags: x.Tags,
		Settings: settings, Metrics: x.OwnMetrics(), Setup: t.Setup, Value: api.Number(t.Value), CreatedAt: x.CreatedAt, StartedAt: x.StartedAt, EndedAt: x.EndedAt,
		Interrupted: t.Interrupted,
	}
}
