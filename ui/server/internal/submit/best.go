package submit

import (
	"context"
	"net/http"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/pick"
)

// ranking returns the ranking of an experiment's sweep, as the sweep's page shows it, or nil.
func (c *chooser) ranking(e *fsm.Experiment) *api.Ranking {
	b := c.View.Batch(e.Batch)
	return analysis.SweepRanking(c.View, b, analysis.Members(c.View, b), c.rankings.Of(e))
}

// sound reports whether an experiment completed or was stopped early, and did not diverge.
func sound(e *fsm.Experiment, r *api.Ranking) bool {
	onlyTrainingFailed := !e.Results.HasSeveral() && e.AsRuns()[0].Status == fsm.Failed
	if onlyTrainingFailed && e.Status == fsm.Completed {
		return false // its script hid the failure
	}
	return e.Outcome() == fsm.Completed && (r == nil || !e.ResultFor(r.Metric, fsm.Goal(r.Goal)).Diverged)
}

// bestRun returns the best sound run of the sweep that e belongs to, with the reasons for the
// choice.
func (c *chooser) bestRun(e *fsm.Experiment) (*fsm.Experiment, []message.Message, error) {
	members := analysis.Members(c.View, c.View.Batch(e.Batch))
	r := c.ranking(e)
	if open := slices.DeleteFunc(slices.Clone(members), func(m *fsm.Experiment) bool { return m.Status.Ended() }); len(open) > 0 {
		return nil, nil, api.NewError(http.StatusConflict, message.New("pick.sweep_unfinished", "sweep", e.Batch, "count", len(open)),
			message.New("pick.hint_wait_sweep", "sweep", e.Batch))
	}
	best, value := analysis.Best(slices.DeleteFunc(slices.Clone(members), func(m *fsm.Experiment) bool { return !sound(m, r) }), r)
	if best == nil {
		return nil, nil, pick.Unusable(message.New("pick.no_best_run", "sweep", e.Batch), message.New("pick.hint_no_best_run", "sweep", e.Batch, "project", e.Project))
	}
	if r.Guessed {
		c.GuessGoal(r.Metric, e)
	}
	why := []message.Message{message.New("pick.best_run", "sweep", e.Batch, "metric", r.Metric, "value", pick.Figure(value))}
	if top, topValue := analysis.Best(members, r); analysis.Better(r, topValue, value) {
		why = append(why, message.New("pick.passed_over", "experiment", top.ID, "value", pick.Figure(topValue)))
	}
	return best, why, nil
}

// checkpoint returns the checkpoint of e that f requests: the last, or the best by the ranking of
// its sweep.
func (c *chooser) checkpoint(ctx context.Context, e *fsm.Experiment, f fsm.EarlierFile) (name string, attempt int, why []message.Message, err error) {
	r := c.ranking(e)
	if e, why, err = pick.Training(e, f); err != nil {
		return "", 0, nil, err
	}
	var more []message.Message
	if f.BestCheckpoint {
		name, attempt, more, err = c.Best(ctx, e, r)
	} else {
		name, attempt, more, err = c.Last(ctx, e)
	}
	switch {
	case err != nil:
		return "", 0, nil, c.unreadable(ctx, e, err)
	case e.Training != nil && !e.Training.Problem.IsZero():
		more = append(more, e.Training.Problem)
	case f.BestCheckpoint && e.Status.Ended() && !sound(e, r):
		more = append(more, message.New("pick.not_completed", "experiment", e.ID))
	}
	return name, attempt, append(why, more...), nil
}
