package trainings

import (
	"cmp"
	"context"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/metricname"
)

// doubts are the reasons why the values of an execution may not be those of one complete training.
// They cause warnings, and change no result.
type doubts struct {
	// sharedFile has held the values of several trainings, which cannot be told apart there.
	sharedFile string
	// isMerged is set if it is read as one training, but shows signs of several.
	isMerged bool
	// mayBeKilled is as the result of seemsKilled.
	mayBeKilled bool
	// lacksEnd is set if an interruption has cut its output within a line, and wasBuffered if the
	// program would not have paused there.
	lacksEnd, wasBuffered bool
	// hasGuessedAuthor is set if only the order of the programs says which has written it.
	hasGuessedAuthor bool
	// suspect is a program that has failed, and may or may not have produced its values.
	suspect *execution
	ending  ending
}

// ending is what the supervisor knows about the end of a training without the hooks.
type ending int

const (
	endMissed  ending = iota // no program accounts for its values
	endUnknown               // the kernel has not reported the exit code
	endSeen
)

// caveats returns the doubts about a training's values. hide is as for Describe.
func (t *Training) caveats(hide func(string) string) (list []message.Message) {
	var earlier []float64
	for _, x := range t.executions {
		seeds := x.finalSeeds()
		changesSeed := earlier != nil && seeds != nil && !slices.Equal(earlier, seeds)
		if seeds != nil {
			earlier = seeds
		}
		if x.sharedFile != "" {
			list = append(list, message.New("training.shared_file", "file", message.Clip(hide(x.sharedFile), maxError)))
		}
		if x.isMerged || changesSeed {
			list = append(list, message.New("training.merged"))
		}
	}
	return list
}

// mayHaveReplacedAnother reports whether a later attempt has changed the values of a finished
// training that only its place in the order identifies. That attempt may have skipped it.
func (s *Set) mayHaveReplacedAnother(t *Training) bool {
	last := t.last()
	isReplaced := func(x *execution) bool {
		return x.reader != last.reader && x.state == fsm.TrainingFinished && !x.isStopped && x.firstPass().Sum != last.firstPass().Sum
	}
	isTwin := func(o *Training) bool {
		x := o.last()
		hasSameName := string(o.label().Value) == string(t.label().Value) && slices.Equal(x.authors, last.authors)
		return o != t && hasSameName && x.identity() == last.identity() && x.config() == last.config() && len(differences(x, last)) == 0
	}
	hasOtherConfig := !s.HasSeveral() && t.executions[0].config() != last.config()
	startsOver := last.trains && last.firstPosition() <= t.executions[0].firstPosition()
	return startsOver && slices.ContainsFunc(t.executions, isReplaced) && (hasOtherConfig || slices.ContainsFunc(s.List, isTwin))
}

// finalSeeds returns the seed and fold beside the scores of an execution without curves, or nil.
func (x *execution) finalSeeds() []float64 {
	if x.hasValues {
		for _, log := range x.run.Logs() {
			if log.Evaluates && len(log.Passes) == 0 && log.Seeds != nil {
				return log.Seeds
			}
		}
	}
	return nil
}

// HasDoubtfulValues reports whether the values of a training may be those of several.
func (s *Set) HasDoubtfulValues() bool {
	isDoubtful := func(x *execution) bool { return x.sharedFile != "" || x.isMerged }
	return slices.ContainsFunc(s.List, func(t *Training) bool { return slices.ContainsFunc(t.executions, isDoubtful) })
}

// mostValues returns the length of the longest series of an execution.
func (x *execution) mostValues() (most int) {
	for _, s := range x.run.Series() {
		most = max(most, int(s.All.N))
	}
	return most
}

// overwrittenFile returns a source of an execution's values that has lost earlier ones, or "". The
// layout already accounts for the files that several known processes have written.
func (r *Reader) overwrittenFile(l *layout, x *execution) string {
	for _, log := range x.run.Logs() {
		file := log.File
		if file == "" && !x.isMeasured {
			file = x.log()
		}
		if (r.whole.Overwritten(file) || x.run.Overwritten(file)) && len(l.writers[file]) < 2 {
			return file
		}
	}
	return ""
}

// filesRepeat reports whether the metrics files of an execution seem to hold several trainings.
func (x *execution) filesRepeat() bool {
	if slices.ContainsFunc(x.run.Logs(), func(log metrics.Log) bool { return log.Repeats && log.Evaluates }) {
		return true
	}
	var trainsAgain, validatesAgain bool
	for _, s := range x.run.Series() {
		if s.Unsorted && !s.IsPrinted() {
			trainsAgain = trainsAgain || metrics.IsTrainingLoss(s.Key)
			validatesAgain = validatesAgain || metricname.SplitOf(s.Key, nil).HeldOut()
		}
	}
	return trainsAgain && validatesAgain && x.World < 2
}

// endsRepeatedly reports whether an output has several losses for one late epoch, and no others.
// That is what remains of trainings that each draw one progress bar. printed may be nil.
func (r *Reader) endsRepeatedly(x *execution, printed *metrics.Run) bool {
	mayLoad := x.Loaded || (!x.Stepped && r.status.Saved > 0)
	mayResume := r.status.Number > 1 && mayLoad
	if printed == nil || mayResume || x.World > 1 {
		return false
	}
	if passes := printedPasses(printed); len(passes) != 1 || passes[0].Advances > 0 {
		return false
	}
	return slices.ContainsFunc(printed.Series(), func(s metrics.Series) bool {
		return metrics.IsTrainingLoss(s.Key) && s.All.N > 1 && s.All.From == s.All.To && s.All.To > 1
	})
}

var earlyStop = pattern(`(?i)early[ _-]?stop\w*\b(?:[^ ]| [^c])|stop\w* early`) // not "EarlyStopping counter"

// seemsKilled reports whether neither an exit code nor its epochs show that a training has
// finished.
func (r *Reader) seemsKilled(ctx context.Context, x *execution) bool {
	isOfScript := x.Began == 0 && r.status.Script
	isOfChild := x.Began > 0 && x.activity() < printsScores && !x.isMeasured && x.selection.Output.File == x.Stdout
	mayBeUnseen := isOfScript || isOfChild
	if !x.trains || !x.hasValues || x.state != fsm.TrainingFinished || x.ending == endSeen || !mayBeUnseen {
		return false
	}
	run := cmp.Or(r.printedBy(ctx, x, false), x.run)
	left, known := run.EpochsLeft()
	if !known {
		return x.ending == endUnknown
	}
	const searched = 4 << 10
	tail, _ := r.tail(ctx, x.selection.Output, searched)
	stride := 1.0
	if passes := printedPasses(run); len(passes) > 0 {
		stride = strideOf(passes[0])
	}
	isRead := ctx.Err() == nil // otherwise the later epochs may only be unread
	return isRead && left >= stride && !earlyStop().Match(tail)
}
