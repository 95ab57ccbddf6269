package trainings

import (
	"bytes"
	"context"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/fsm"
)

// This file guesses the failures that no exit code shows.

var (
	traceback = pattern(`(?m)^(?:\[\w+\]: )?  File ".*\n(?:(?:\[\w+\]: )?(?:[ >].*)?\n)*(?:\[\w+\]: )?(\w.*)`)
	// goesOn matches what shows that a traceback has ended no training.
	goesOn = pattern(`(?s)Exception ignored|Logging error|Error.*\n[^\n]*(?i:epoch|step|iter)\W+\d[^\n]*\d\.\d`)
)

// finalError returns the error of the traceback in which a section ends, or "".
func (r *Reader) finalError(ctx context.Context, s metrics.Section) string {
	const searched = 16 << 10
	if s.File == "" {
		return ""
	}
	tail, _ := r.tail(ctx, s, searched)
	if !bytes.Contains(tail, []byte(`File "`)) { // much faster than the pattern
		return ""
	}
	if m := traceback().FindSubmatch(tail); m != nil && !goesOn().Match(tail) {
		return string(m[1])
	}
	return ""
}

// guessFailure marks an execution as failed if its output ends in a traceback.
func (r *Reader) guessFailure(ctx context.Context, x *execution) {
	if x.state == fsm.TrainingRunning {
		return
	}
	if text := r.finalError(ctx, x.selection.Output); text != "" {
		x.state = fsm.TrainingFailed
		x.Error = text
	}
}

// guessCaughtErrors marks the trainings that have exited with 0 after a traceback, and before their
// last epoch. Where that is unknown, one without a traceback must have got further.
func (r *Reader) guessCaughtErrors(ctx context.Context, l *layout, all []*execution) {
	list := filter(all, func(x *execution) bool {
		return x.state == fsm.TrainingFinished && x.trains && x.hasValues && !x.isStopped
	})
	if len(all) < 2 && !r.status.Script {
		return
	}
	reached := map[*execution]float64{}
	for _, x := range list {
		reached[x] = x.lastStep()
	}
	for _, x := range list {
		isAhead := func(o *execution) bool { return o.Program == x.Program && reached[o] > reached[x] }
		left, known := x.run.EpochsLeft()
		if stoppedEarly := left > 0 || (!known && slices.ContainsFunc(list, isAhead)); !stoppedEarly {
			continue
		}
		isClean := func(o *execution) bool { return isAhead(o) && r.printedError(ctx, l, o) == "" }
		if text := r.printedError(ctx, l, x); text != "" && (known || slices.ContainsFunc(list, isClean)) {
			x.state = fsm.TrainingFailed
			x.Error = text
		}
	}
}

// printedError is like finalError for an execution, whose errors may have a file of their own.
func (r *Reader) printedError(ctx context.Context, l *layout, x *execution) string {
	text := r.finalError(ctx, x.selection.Output)
	i := slices.IndexFunc(l.leaders, func(p *process) bool { return p.ID == x.ID })
	if text != "" || x.pass > 0 || i < 0 || x.Stderr == x.selection.Output.File {
		return text
	}
	stderr, _ := l.sectionOf(l.leaders[i], x.Stderr)
	return r.finalError(ctx, stderr)
}

func (x *execution) lastStep() (last float64) {
	for _, s := range x.run.Series() {
		last = max(last, s.All.To)
	}
	return last
}
