package trainings

import (
	"context"
	"path"
	"slices"

	"github.com/deveronica/cvlab/cluster/metrics"
	"github.com/deveronica/cvlab/cluster/metrics/formats"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// doubts are the reasons why the values of an execution may not be those of one complete training.
// They cause warnings, and change no result.
type doubts struct {
	// sharedFile has held the values of several trainings, which cannot be told apart there.
	sharedFile string
	// isMerged is set if its epochs start again, which was taken for an inner loop.
	isMerged bool
	// mayBeKilled is set if it has stopped early, and its end was not observed.
	mayBeKilled bool
}

// caveats returns the doubts about a training's values. hide is as for Describe.
func (t *Training) caveats(hide func(string) string) (list []message.Message) {
	for _, x := range t.executions {
		if x.sharedFile != "" {
			list = append(list, message.New("training.shared_file", "file", message.Clip(hide(x.sharedFile), maxError)))
		}
		if x.isMerged {
			list = append(list, message.New("training.merged"))
		}
	}
	return list
}

// overwrittenFile returns a source of an execution's values that has lost earlier ones, or "". The
// layout already accounts for the files that several known processes have written.
func (r *Reader) overwrittenFile(ctx context.Context, l *layout, x *execution) string {
	if !x.hasValues {
		return ""
	}
	logs := x.run.Logs()
	for _, log := range logs {
		file := log.File
		if file == "" && !x.isMeasured {
			file = x.log()
		}
		if (r.whole.Overwritten(file) || x.run.Overwritten(file)) && len(l.writers[file]) < 2 {
			return file
		}
		// TensorBoard never reuses a name, so programs clear its directory instead.
		isSuccessor := func(o metrics.Log) bool {
			return o.Kind == log.Kind && path.Dir(o.File) == path.Dir(file) && o.File > file
		}
		if formats.IsEvents(file) && slices.ContainsFunc(logs, isSuccessor) && r.isGone(ctx, file) {
			return path.Dir(file)
		}
	}
	return ""
}

var (
	earlyStop = pattern(`(?i)early[ _-]?stop\w*\b(?:[^ ]| [^c])|stop\w* early`) // not "EarlyStopping counter"
	// fatalSignal matches what a shell prints about a command that a signal has ended.
	fatalSignal = pattern(`(?m)(?:^|: line \d+: +\d+ )(?:Killed|Aborted|Segmentation fault|Bus error)(?:$|  | \()`)
)

// seemsKilled reports whether a training that has run without the hooks has stopped unexpectedly.
func (r *Reader) seemsKilled(ctx context.Context, x *execution) bool {
	isOfScript := x.Began == 0 && r.status.Script
	isOfChild := x.Began > 0 && x.activity() < printsScores && !x.isMeasured && x.selection.Output.File == x.Stdout
	if !x.trains || !x.hasValues || x.state != fsm.TrainingFinished || (!isOfScript && !isOfChild) {
		return false
	}
	const searched = 4 << 10
	tail, _ := r.tail(ctx, x.selection.Output, searched)
	run := r.printedBy(ctx, x, false)
	if run == nil {
		return fatalSignal().Match(tail)
	}
	left, known := run.EpochsLeft()
	if !known {
		return fatalSignal().Match(tail)
	}
	stride := 1.0 // many programs print only some epochs
	if passes := printedPasses(run); len(passes) > 0 && passes[0].Advances > 0 {
		stride = max(stride, (passes[0].Last-passes[0].First)/float64(passes[0].Advances))
	}
	return left >= stride && !earlyStop().Match(tail)
}
