package pick

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"math"
	"path"
	"regexp"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

// Best returns a run's best checkpoint by a ranking, which may be nil, with the reasons for the
// choice. attempt is 0 if the newest version of the file is meant.
func (c *Picker) Best(ctx context.Context, e *fsm.Experiment, r *api.Ranking) (name string, attempt int, why []message.Message, err error) {
	if err := c.begin(ctx, e); err != nil {
		return "", 0, nil, err
	}
	p, err := c.peak(ctx, e, r)
	if err != nil {
		return "", 0, nil, err
	}
	lacksValues := c.lacksFiles
	attempts, files, err := c.lastTraining(ctx, e, p)
	if err != nil {
		return "", 0, nil, err
	}
	if p != nil && !p.isTimed() {
		names := newCheckpointNames()
		all, _ := c.checkpoints(e, names, files) // bestByName reports that there are none
		p.numbered = names.numberedAt(all, p)
	}
	name, attempt, why, err = c.savedAtPeak(ctx, e, p)
	isProven := name != "" && !lacksValues
	if name == "" && err == nil {
		name, attempt, why, err = c.namedAtPeak(ctx, e, p)
	}
	if name == "" && err == nil {
		name, why, err = c.bestByName(ctx, e, attempts, files, p)
	}
	if err != nil {
		return "", 0, nil, err
	}
	if c.lacksFiles && !isProven {
		why = append(why, message.New("pick.files_missing", "experiment", e.ID))
		c.Doubtful = true
	}
	if attempt != 0 {
		why = append(why, message.New("pick.of_attempt", "attempt", attempt, "metric", p.metric, "value", Figure(p.value)))
		return name, attempt, why, c.checkCopied(ctx, e, name, attempt)
	}
	attempt, err = c.ownVersion(ctx, e, name)
	return name, attempt, why, err
}

// lastTraining returns the attempts since a run last started from scratch, newest first, and their
// files. One of several trainings may have run in any attempt. p may be nil.
func (c *Picker) lastTraining(ctx context.Context, e *fsm.Experiment, p *peak) (attempts []*fsm.Attempt, _ Listing, _ error) {
	files := Listing{}
	for _, a := range slices.Backward(slices.Collect(c.View.Lineage(e.ID))) {
		err := files.addSaved(ctx, c.Files, a, func(f runs.File) bool { return c.own.note(f, a.Number) && p.noteTime(f) })
		if len(files) > 0 && isGone(err) { // the later attempts' files remain usable
			c.lacksFiles = true
			break
		}
		if err != nil {
			return nil, nil, err
		}
		attempts = append(attempts, a)
		startedOver := !a.StartedAt.IsZero() && a.Resumed == nil
		if startedOver && e.TrainingNumber == 0 {
			break
		}
	}
	return attempts, files, c.findUnusual(ctx, e, attempts, files)
}

// checkpoints returns the checkpoints among a run's files, or an error if there are none.
func (c *Picker) checkpoints(e *fsm.Experiment, names checkpointNames, files Listing) ([]checkpoint, error) {
	published := slices.Concat(c.unusual, c.published(e)) // both may have any name
	if all := names.checkpoints(files, published); len(all) > 0 {
		return all, nil
	}
	hint := message.New("api.list_earlier_files", "experiment", e.ID)
	if a := c.View.Attempt(e.Token); a != nil && len(a.Outside) > 0 {
		hint = message.New("pick.hint_outside", "experiment", e.ID)
	}
	if e.TrainingNumber > 0 {
		return nil, Unusable(message.New("pick.none_of_training", "experiment", e.ID, "training", e.TrainingNumber), hint)
	}
	return nil, Unusable(message.New("pick.no_checkpoints", "experiment", e.ID), hint)
}

// published returns the paths of the checkpoints that a run has published, including deleted ones.
func (c *Picker) published(e *fsm.Experiment) (paths []string) {
	for _, k := range c.View.LineageCheckpoints(e.ID) {
		paths = append(paths, k.Path)
	}
	for a := range c.View.Lineage(e.ID) {
		for _, f := range a.Deleted {
			if f.Published != "" && !slices.Contains(paths, f.Published) {
				paths = append(paths, f.Published)
			}
		}
	}
	return paths
}

// bestByName picks from the files of some attempts by their names. p is nil for a run without a
// result.
func (c *Picker) bestByName(ctx context.Context, e *fsm.Experiment, attempts []*fsm.Attempt, files Listing, p *peak) (string, []message.Message, error) {
	names := newCheckpointNames()
	all, err := c.checkpoints(e, names, files)
	if err != nil {
		return "", nil, err
	}
	trainer, err := c.trainersBest(ctx, attempts, files, names)
	if err != nil {
		return "", nil, err
	}
	name, why := names.pick(all, trainer, p)
	if name == "" && c.Download && mayKeepBest(all) {
		name = all[0].path
		why = reason{onlyOne, c.own.qualify(message.New("pick.only_checkpoint"))}
		if p.isTimed() { // the reasons say that it is from another step
			c.Doubtful = true
		} else {
			c.Guesses = append(c.Guesses, message.New("pick.only_guessed"))
		}
	}
	if name == "" {
		what := message.New("pick.no_best", "experiment", e.ID)
		if p != nil && !math.IsNaN(p.step) {
			what = message.New("pick.no_best_at", "experiment", e.ID, "metric", p.metric, "step", count(p.step))
		}
		return "", nil, Unusable(c.own.qualify(what), message.New("pick.hint_checkpoints", "experiment", e.ID, "candidates", Candidates(pathsOf(all))))
	}
	return name, c.reasonsByName(e, p, why), nil
}

// reasonsByName returns the reasons for a best checkpoint that was picked by its name, and records
// the guesses behind them.
func (c *Picker) reasonsByName(e *fsm.Experiment, p *peak, chosen reason) []message.Message {
	why := []message.Message{chosen.text}
	if p.isTimed() {
		why = append(why, message.New("pick.saved_elsewhen", "metric", p.metric, "value", Figure(p.value)))
	}
	switch chosen.basis {
	case namedBest:
		// An interruption may have come between the best evaluation and its save.
		if p != nil && !p.isTimed() && e.Attempts > 1 {
			why = append(why, message.New("pick.score_unknown"))
		}
	case atPeak, atGuessedPeak:
		if !p.explicit {
			c.GuessGoal(p.metric, e)
		}
		if chosen.basis == atGuessedPeak {
			c.Guesses = append(c.Guesses, message.New("pick.epoch_guessed"))
		}
	}
	return why
}

// isTimed reports whether the hooks have seen when the program had its best weights. p may be nil.
func (p *peak) isTimed() bool { return p != nil && len(p.times) > 0 && p.times[0].Window.Observed }

// peak returns the point at which a run's goal was best, or nil if the run has no result.
func (c *Picker) peak(ctx context.Context, e *fsm.Experiment, r *api.Ranking) (*peak, error) {
	last := c.View.Attempt(e.Token)
	if r == nil || last == nil {
		return nil, nil
	}
	row, series, err := curves.ComputeRow(ctx, c.Charts, c.peaksRequest(e), curves.GoalOf(e, r.Metric, fsm.Goal(r.Goal)))
	if c.unlessGone(err) != nil {
		return nil, err
	}
	// The state may have the result although the files with it are gone.
	if stored := curves.Stored(e, r.Metric, fsm.Goal(r.Goal)); stored != nil {
		if row == nil || (err != nil && row.Goal.Better(stored.Values[stored.Metric], row.Values[row.Metric])) {
			row = stored
			series = nil
		}
	}
	if row == nil {
		return nil, nil
	}
	p := peakOf(row, series, e.Attempts)
	p.explicit = !r.Guessed
	p.final = p.final && e.Status == fsm.Completed
	return p, nil
}

// peakOf locates a result row within the run's series.
func peakOf(row *curves.ResultRow, series []api.MetricSeries, attempts int) *peak {
	p := &peak{times: row.Peaks, metric: row.Metric, value: row.Values[row.Metric], step: row.Step, epoch: row.Epoch, firstEpoch: math.NaN(), lastEpoch: math.NaN()}
	i := slices.IndexFunc(series, func(s api.MetricSeries) bool { return s.Key == row.Metric })
	if i < 0 {
		return p
	}
	first, last := float64(series[i].FirstStep), float64(series[i].LastStep)
	p.final = true
	for _, s := range series {
		p.final = p.final && float64(s.LastStep) <= p.step
		if s.File == series[i].File && p.step == p.epoch { // the goal may skip epochs
			first = min(first, float64(s.FirstStep))
			last = max(last, float64(s.LastStep))
		}
	}
	// What the output has before its first epoch does not show how it counts them.
	trainsNext := func(s api.MetricSeries) bool {
		isTraining := metricname.IsLoss(s.Key) && !metricname.SplitOf(s.Key, nil).HeldOut()
		return isTraining && math.Ceil(float64(s.FirstStep)) == first+1
	}
	if series[i].File == api.OutputFile && slices.ContainsFunc(series, trainsNext) {
		first++
	}
	j := slices.IndexFunc(series, func(s api.MetricSeries) bool { return s.Key == "epoch" })
	// A summary may have one value for each attempt.
	isConsecutive := int(series[i].Count) > attempts && last-first+1 == float64(series[i].Count)
	switch {
	case j >= 0 && !math.IsNaN(p.epoch):
		p.firstEpoch = math.Ceil(float64(series[j].Least))
		p.lastEpoch = float64(series[j].Most)
	case p.step == p.epoch:
		p.firstEpoch = first
		p.lastEpoch = last
	case math.IsNaN(p.epoch) && first <= 1 && isConsecutive:
		// Consecutive steps of a validation metric are epochs, as in add_scalar(name, value,
		// epoch).
		p.epoch = p.step
		p.firstEpoch = first
		p.lastEpoch = last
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
func (c *Picker) trainersBest(ctx context.Context, attempts []*fsm.Attempt, files Listing, names checkpointNames) ([]string, error) {
	type state struct {
		path string
		step float64
	}
	newest := map[string]state{} // by output directory
	for name := range files {
		if path.Base(name) != "trainer_state.json" {
			continue
		}
		dir := path.Dir(name)
		step := math.Inf(1)
		if n := numberIn(names.number, path.Base(dir)); saves.IsModelDir(dir) && !math.IsNaN(n) {
			dir = path.Dir(dir)
			step = n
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
func (c *Picker) head(ctx context.Context, attempts []*fsm.Attempt, name string) ([]byte, error) {
	for _, a := range attempts {
		file, err := c.Files.Open(ctx, runs.Of(a), name)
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
