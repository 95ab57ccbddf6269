package metrics

import (
	"path"
	"strconv"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/metricname"
)

// maxSkipped is the number of steps that a note lists.
const maxSkipped = 20

// skippedNote names the evaluations that interruptions have cost a history, by its first series
// that lacks any. It returns zero if none is known. The caller holds mu.
func (r *Run) skippedNote(all []Series) (message.Message, error) {
	read := curveReader{run: r}
	for i := range all {
		s := &all[i]
		goesBack := s.Unsorted && s.unplaced == 0
		if r.past == nil || len(s.spans) == 0 || goesBack || !isEvaluation(s.Key) {
			continue
		}
		var starts []int64
		points := -s.unplaced
		for _, x := range s.spans[:len(s.spans)-1] {
			if points += x.N; points > 0 {
				starts = append(starts, points)
			}
		}
		curve := read.curve(s, clock.estimate).From(s.unplaced)
		if path.Base(s.File) == formats.TrainerState { // it repeats the history, without times
			starts = history.Jumps(curve, len(r.past.Attempts))
		}
		var steps []string
		for _, step := range append(history.Skipped(curve, starts), s.skippedLast...) {
			steps = append(steps, strconv.FormatFloat(step, 'f', -1, 64))
		}
		if len(steps) > 0 {
			return message.New("metrics.skipped", "metric", s.Key, "steps", steps[:min(len(steps), maxSkipped)]), read.err
		}
	}
	return message.Message{}, read.err
}

// isEvaluation excludes the values of batches, whose spacing may differ between two epochs.
func isEvaluation(key string) bool { return roleOf(key).Evaluates() }

func roleOf(key string) history.Role {
	switch split := metricname.SplitOf(key, nil); {
	case split.HeldOut():
		return history.HeldOut
	case metricname.IsLoss(key):
		return history.TrainingLoss
	case split == metricname.SplitUnknown && metricname.GuessGoal(key) != "":
		return history.Score
	}
	return history.Other
}
