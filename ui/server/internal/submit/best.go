package submit

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"math"
	"net/http"
	"path"
	"regexp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/saves"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

// ranking returns the ranking of an experiment's sweep, as the sweep's page shows it, or nil.
func (c *chooser) ranking(e *fsm.Experiment) *api.Ranking {
	b := c.view.Batch(e.Batch)
	return analysis.SweepRanking(c.view, b, analysis.Members(c.view, b), c.rankings(e.Project))
}

// sound reports whether an experiment completed or was stopped early, and did not diverge.
func sound(e *fsm.Experiment, r *api.Ranking) bool {
	return e.Outcome() == fsm.Completed && (r == nil || !e.ResultFor(r.Metric, fsm.Goal(r.Goal)).Diverged)
}

// bestRun returns the best sound run of the sweep that e belongs to, with the reasons for the choice.
func (c *chooser) bestRun(e *fsm.Experiment) (*fsm.Experiment, []message.Message, error) {
	members, r := analysis.Members(c.view, c.view.Batch(e.Batch)), c.ranking(e)
	if open := slices.DeleteFunc(slices.Clone(members), func(m *fsm.Experiment) bool { return m.Status.Ended() }); len(open) > 0 {
		return nil, nil, api.NewError(http.StatusConflict, message.New("pick.sweep_unfinished", "sweep", e.Batch, "count", len(open)),
			message.New("pick.hint_wait_sweep", "sweep", e.Batch))
	}
	best, value := analysis.Best(slices.DeleteFunc(slices.Clone(members), func(m *fsm.Experiment) bool { return !sound(m, r) }), r)
	if best == nil {
		return nil, nil, unusable(message.New("pick.no_best_run", "sweep", e.Batch), message.New("pick.hint_no_best_run", "sweep", e.Batch, "project", e.Project))
	}
	if r.Guessed {
		c.guessGoal(r.Metric, e)
	}
	why := []message.Message{message.New("pick.best_run", "sweep", e.Batch, "metric", r.Metric, "value", figure(value))}
	if top, topValue := analysis.Best(members, r); analysis.Better(r, topValue, value) {
		why = append(why, message.New("pick.passed_over", "experiment", top.ID, "value", figure(topValue)))
	}
	return best, why, nil
}

// bestCheckpoint returns a finished run's best checkpoint, with the reasons for the choice. attempt
// is 0 if the newest version of the file is meant.
func (c *chooser) bestCheckpoint(ctx context.Context, e *fsm.Experiment) (name string, attempt int, why []message.Message, err error) {
	// A later attempt may have replaced the best checkpoint with a worse one, or saved another.
	if r, last := c.ranking(e), c.view.Attempt(e.Token); r != nil && e.Attempts > 1 && c.view.Version() >= fsm.Version18 {
		a, value := curves.BestAttempt(ctx, c.charts, c.view, last, curves.Goal{Metric: r.Metric, Goal: fsm.Goal(r.Goal)})
		if own := (listing{}); a != nil && own.add(ctx, c.files, a, a.StartedAt) == nil {
			name, why, _ = c.bestAmong(ctx, e, []*fsm.Attempt{a}, own, value) // without a name, all attempts are searched
		}
		switch {
		case name == "":
		case a == last:
			return name, 0, why, nil
		default:
			return name, a.Number, append(why, message.New("pick.of_attempt", "attempt", a.Number, "metric", r.Metric, "value", figure(value))), nil
		}
	}
	attempts, files, err := c.lastTraining(ctx, e)
	if err != nil {
		return "", 0, nil, err
	}
	name, why, err = c.bestAmong(ctx, e, attempts, files, math.NaN())
	return name, 0, why, err
}

// lastTraining returns the attempts since a run last started from scratch, newest first, and their
// files.
func (c *chooser) lastTraining(ctx context.Context, e *fsm.Experiment) (attempts []*fsm.Attempt, _ listing, _ error) {
	files := listing{}
	for _, a := range slices.Backward(slices.Collect(c.view.Attempts(e.ID))) {
		if err := files.add(ctx, c.files, a, time.Time{}); err != nil {
			return nil, nil, c.unreadable(ctx, e, err)
		}
		attempts = append(attempts, a)
		if !a.StartedAt.IsZero() && a.Resumed == nil {
			break
		}
	}
	return attempts, files, nil
}

// checkpoints returns the checkpoints among a run's files, or an error if there are none.
func (c *chooser) checkpoints(e *fsm.Experiment, names checkpointNames, files listing) ([]checkpoint, error) {
	var published []string
	for _, k := range c.view.Checkpoints(e.ID) {
		published = append(published, k.Path)
	}
	if all := names.checkpoints(files, published); len(all) > 0 {
		return all, nil
	}
	return nil, unusable(message.New("pick.no_checkpoints", "experiment", e.ID), message.New("api.list_earlier_files", "experiment", e.ID))
}

// bestAmong picks from the files of some attempts. value is their best result, or NaN if it is that
// of the experiment.
func (c *chooser) bestAmong(ctx context.Context, e *fsm.Experiment, attempts []*fsm.Attempt, files listing, value float64) (string, []message.Message, error) {
	names, r := newCheckpointNames(), c.ranking(e)
	all, err := c.checkpoints(e, names, files)
	if err != nil {
		return "", nil, err
	}
	trainer, err := c.trainersBest(ctx, attempts, files, names)
	if err != nil {
		return "", nil, c.unreadable(ctx, e, err)
	}
	p, err := c.peak(ctx, e, r)
	if err != nil {
		return "", nil, c.unreadable(ctx, e, err)
	}
	if p != nil && !math.IsNaN(value) && figure(p.value) != figure(value) {
		p = nil // the peak is that of a training which started over
	}
	name, reason := names.pick(all, trainer, p)
	if name == "" && c.download && mayKeepBest(all) {
		name, reason = all[0].path, message.New("pick.only_checkpoint")
		c.guesses = append(c.guesses, message.New("pick.only_guessed"))
	}
	if name == "" {
		what := message.New("pick.no_best", "experiment", e.ID)
		if p != nil && !math.IsNaN(p.step) {
			what = message.New("pick.no_best_at", "experiment", e.ID, "metric", p.metric, "step", count(p.step))
		}
		return "", nil, unusable(what, message.New("pick.hint_checkpoints", "experiment", e.ID, "candidates", candidates(pathsOf(all))))
	}
	why := []message.Message{reason}
	c.noteGuesses(e, names, all, p, reason)
	if e.Status.Ended() && !sound(e, r) {
		why = append(why, message.New("pick.not_completed", "experiment", e.ID))
	}
	return name, why, nil
}

// peak returns the point at which a run's goal was best, or nil if the run has no result.
func (c *chooser) peak(ctx context.Context, e *fsm.Experiment, r *api.Ranking) (*peak, error) {
	if r == nil {
		return nil, nil
	}
	row, err := curves.Row(ctx, c.charts, c.view, e, r.Metric, fsm.Goal(r.Goal))
	if row == nil || err != nil {
		return nil, err
	}
	logged, _, err := curves.Joined(ctx, c.charts, c.view, curves.MetricsRequest{Attempt: c.view.Attempt(e.Token), From: math.Inf(-1), To: math.Inf(1)})
	if err != nil {
		return nil, err
	}
	p := peakOf(row, logged.Series)
	p.explicit, p.final = !r.Guessed, p.final && e.Status == fsm.Completed
	return p, nil
}

// peakOf locates a result row within the run's series.
func peakOf(row *curves.ResultRow, series []api.MetricSeries) *peak {
	p := &peak{metric: row.Metric, value: row.Values[row.Metric], step: row.Step, epoch: row.Epoch, firstEpoch: math.NaN(), lastEpoch: math.NaN()}
	i := slices.IndexFunc(series, func(s api.MetricSeries) bool { return s.Key == row.Metric })
	if i < 0 {
		return p
	}
	first, last := float64(series[i].FirstStep), float64(series[i].LastStep)
	p.final = true
	for _, s := range series {
		p.final = p.final && float64(s.LastStep) <= p.step
		if s.File == series[i].File && p.step == p.epoch { // the goal may skip epochs
			first, last = min(first, float64(s.FirstStep)), max(last, float64(s.LastStep))
		}
	}
	j := slices.IndexFunc(series, func(s api.MetricSeries) bool { return s.Key == "epoch" })
	switch {
	case j >= 0 && !math.IsNaN(p.epoch):
		p.firstEpoch, p.lastEpoch = math.Ceil(float64(series[j].Least)), float64(series[j].Most)
	case p.step == p.epoch:
		p.firstEpoch, p.lastEpoch = first, last
	case math.IsNaN(p.epoch) && first <= 1 && last-first+1 == float64(series[i].Count):
		// Consecutive steps of a validation metric are epochs, as in add_scalar(name, value, epoch).
		p.epoch, p.firstEpoch, p.lastEpoch = p.step, first, last
	}
	return p
}

const (
	// trainerHead is the number of bytes read of a trainer_state.json. Its keys are sorted, so the
	// best checkpoint precedes the log history.
	trainerHead = 16 << 10
	// maxTrainers is the number of output directories whose trainer_state.json is read.
	maxTrainers = 32
)

// trainersBest returns the best_model_checkpoint of each Hugging Face Trainer in a run.
func (c *chooser) trainersBest(ctx context.Context, attempts []*fsm.Attempt, files listing, names checkpointNames) ([]string, error) {
	type state struct {
		path string
		step float64
	}
	newest := map[string]state{} // by output directory
	for name := range files {
		if path.Base(name) != "trainer_state.json" {
			continue
		}
		dir, step := path.Dir(name), math.Inf(1)
		if n := numberIn(names.number, path.Base(dir)); saves.IsModelDir(dir) && !math.IsNaN(n) {
			dir, step = path.Dir(dir), n
		}
		if step >= newest[dir].step {
			newest[dir] = state{name, step}
		}
	}
	if len(newest) > maxTrainers {
		return nil, nil
	}
	field := regexp.MustCompile(`"best_model_checkpoint"\s*:\s*("(?:[^"\\]|\\.)*")`)
	var best []string
	for dir, s := range newest {
		head, err := c.head(ctx, attempts, s.path)
		if err != nil {
			return nil, err
		}
		var name string
		if m := field.FindSubmatch(head); m != nil && json.Unmarshal(m[1], &name) == nil {
			best = append(best, path.Join(dir, path.Base(name))) // name is a path on the run's machine
		}
	}
	return best, nil
}

// head returns the beginning of a file from the first attempt that has it.
func (c *chooser) head(ctx context.Context, attempts []*fsm.Attempt, name string) ([]byte, error) {
	for _, a := range attempts {
		file, err := c.files.Open(ctx, runs.Of(a), name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		head, err := io.ReadAll(io.LimitReader(file, trainerHead))
		return head, errors.Join(err, file.Close())
	}
	return nil, nil
}
