package pick

import (
	"context"
	"math"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// Last returns the checkpoint that a run saved last, with the reason for the choice. attempt is as
// in Best.
func (c *Picker) Last(ctx context.Context, e *fsm.Experiment) (name string, attempt int, why []message.Message, err error) {
	if err := c.begin(ctx, e); err != nil {
		return "", 0, nil, err
	}
	_, files, err := c.lastTraining(ctx, e, nil)
	if err != nil {
		return "", 0, nil, err
	}
	names := newCheckpointNames()
	all, err := c.checkpoints(e, names, files)
	if err != nil {
		return "", 0, nil, err
	}
	name, chosen := names.last(all)
	if name == "" {
		return "", 0, nil, Unusable(c.own.qualify(message.New("pick.no_last", "experiment", e.ID)),
			message.New("pick.hint_checkpoints", "experiment", e.ID, "candidates", Candidates(pathsOf(all))))
	}
	if chosen.basis != namedLast {
		chosen.text = c.own.qualify(chosen.text)
	}
	why = append(why, chosen.text)
	if c.lacksFiles {
		c.Doubtful = true
		why = append(why, message.New("pick.files_missing", "experiment", e.ID))
	}
	attempt, err = c.ownVersion(ctx, e, name)
	return name, attempt, why, err
}

// last returns the last of the checkpoints by their names and the reason for choosing it, or "" if
// it cannot be identified.
func (n checkpointNames) last(all []checkpoint) (string, reason) {
	if len(all) == 1 {
		return all[0].path, reason{onlyOne, message.New("pick.only_checkpoint")}
	}
	all = filter(all, func(c checkpoint) bool { return !n.best.MatchString(c.stem) })
	if named := filter(all, func(c checkpoint) bool { return n.final.MatchString(c.stem) }); len(named) == 1 {
		return named[0].path, reason{namedLast, message.New("pick.named_last")}
	}
	byNumbers := func(a, b checkpoint) int {
		return slices.Compare([]float64{a.step, a.epoch, a.number}, []float64{b.step, b.epoch, b.number})
	}
	all = filter(all, func(c checkpoint) bool { return !math.IsNaN(c.step) || !math.IsNaN(c.epoch) || !math.IsNaN(c.number) })
	slices.SortFunc(all, byNumbers)
	if i := len(all) - 1; i == 0 || (i > 0 && byNumbers(all[i-1], all[i]) != 0) {
		return all[i].path, reason{highestNumber, message.New("pick.highest_number")}
	}
	return "", reason{}
}
