package trainings

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// This file finds where the logs of a process start again.

// piece is what one pass has written to one log.
type piece struct {
	metrics.Pass
	section metrics.Section
	heading string // text that may name the pass
}

// headingSize is the number of bytes before a pass that are searched for its heading.
const headingSize = 32 << 10

// firstLine is the number of bytes at the beginning of a pass that may also name it.
const firstLine = 200

// certain omits a last pass of a single position, which is rather the test of an early checkpoint.
func (x *execution) certain(passes []metrics.Pass) []metrics.Pass {
	if n := len(passes); n > 1 && passes[n-1].Advances == 0 && !x.mayEndEarly() {
		return passes[:n-1]
	}
	return passes
}

// mayEndEarly reports whether a pass of an execution may have ended in its first epoch.
func (x *execution) mayEndEarly() bool {
	return x.state.Unfinished() || (x.activity() == silent && len(x.reader.processes.besideFailures()) > 0)
}

// printedBy returns a Run that has read only the output of an execution, or nil. Beside metrics
// files, that waits for its end and for a sign of passes, unless the caller expects them.
func (r *Reader) printedBy(ctx context.Context, x *execution, expectsPasses bool) *metrics.Run {
	s := x.selection
	switch {
	case s.Output.File == "":
		return nil
	case !x.isMeasured:
		return x.run
	case expectsPasses:
	case x.state == fsm.TrainingRunning, !r.mayHavePasses(ctx, s.Output):
		return nil
	}
	s.Files = map[string]metrics.Section{}
	s.Stores = false
	return r.read(ctx, x.key+" output", s)
}

// printedPasses returns the passes in the output that a Run has read.
func printedPasses(run *metrics.Run) []metrics.Pass {
	for _, log := range run.Logs() {
		if log.File == "" {
			return log.Passes
		}
	}
	return nil
}

// outputPieces returns the passes in the output. printed is the result of printedBy.
func (r *Reader) outputPieces(ctx context.Context, x *execution, printed *metrics.Run) (list []piece) {
	if printed == nil {
		return nil
	}
	whole := x.selection.Output
	passes := printedPasses(printed)
	if advances := len(passes) > 0 && passes[0].Advances > 0; !advances && !x.isMeasured {
		return r.foldPieces(ctx, x)
	}
	if len(passes) < 2 && x.state == fsm.TrainingRunning {
		return nil
	}
	for i, pass := range r.cutAtFailures(ctx, x, x.certain(passes)) {
		p := piece{Pass: pass, section: whole}
		start := whole.From + pass.Offset
		if i > 0 {
			p.section.From, list[i-1].section.To = start, start
		}
		before := r.text(ctx, whole.File, max(whole.From+pass.After, start-headingSize), start)
		first, _, _ := bytes.Cut(r.text(ctx, whole.File, start, start+firstLine), []byte("\n"))
		p.heading = string(before) + string(first)
		list = append(list, p)
	}
	return list
}

// cutAtFailures also begins a pass where an invocation starts from the first epoch, before or after
// one that has failed. The epochs alone do not show a training that has lasted only one or two.
func (r *Reader) cutAtFailures(ctx context.Context, x *execution, passes []metrics.Pass) []metrics.Pass {
	if x.activity() > silent {
		return passes
	}
	const searched = 1 << 20
	whole := x.selection.Output
	for _, e := range r.processes.besideFailures() {
		at := e.Output[whole.File].To - whole.From
		i := slices.IndexFunc(passes, func(p metrics.Pass) bool { return p.Offset < at && at < p.End })
		if i < 0 {
			continue
		}
		s := metrics.Selection{Output: whole, Files: map[string]metrics.Section{}}
		s.Output.From = whole.From + at
		s.Output.To = whole.From + min(passes[i].End, at+searched)
		next := printedPasses(r.read(ctx, x.key+" after "+e.ID, s))
		if len(next) > 0 && next[0].First <= math.Ceil(passes[i].First) {
			first := passes[i]
			second := next[0]
			second.After = at
			second.Offset = at + second.Offset
			second.End = first.End
			first.End = at
			passes = slices.Concat(passes[:i], []metrics.Pass{first, second}, passes[i+1:])
		}
	}
	return passes
}

// filePieces returns the passes of each metrics file that has several, and of each series of files.
func (x *execution) filePieces(ctx context.Context) (all [][]piece) {
	isContinued := func(file string) bool { return metrics.InheritedSize(ctx, x.reader.files, file) > 0 }
	series := map[string][]piece{}
	for _, log := range x.run.Logs() {
		section := x.selection.Files[log.File]
		passes := x.certain(log.Passes)
		isOneEvaluation := len(passes) == 1 && log.Evaluates
		switch {
		case log.File == "", section.File == "" && (len(passes) == 0 || passes[0].ID == ""):
		case len(passes) > 1:
			pieces := make([]piece, len(passes))
			for i, pass := range passes {
				pieces[i] = piece{Pass: pass, section: section, heading: pass.Name}
				if i > 0 {
					pieces[i].section.Skip, pieces[i-1].section.Limit = pass.Point, pass.Point
				}
			}
			all = append(all, pieces)
		case formats.IsWandb(log.File):
			p := piece{section: section}
			p.Began = x.Files[log.File].At
			if name := (spec.Received{Parameters: x.Configs[log.File]}).Find("run_name"); name != nil {
				p.heading = string(name.Value)
			}
			series[log.Kind] = append(series[log.Kind], p)
		case isOneEvaluation && (passes[0].Advances > 0 || x.mayEndEarly() || isContinued(log.File)):
			p := piece{Pass: passes[0], section: section, heading: strings.ReplaceAll(log.File, "/", "\n")}
			p.Began = cmp.Or(p.Began, x.Files[log.File].At)
			if i := slices.IndexFunc(x.selection.Found, func(f runs.File) bool { return f.Path == log.File }); i >= 0 {
				p.Ended = cmp.Or(p.Ended, metrics.Seconds(x.selection.Found[i].Modified))
			}
			series[log.Kind] = append(series[log.Kind], p)
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(series)) {
		pieces := series[kind]
		slices.SortStableFunc(pieces, func(a, b piece) int { return cmp.Or(cmp.Compare(a.Began, b.Began), cmp.Compare(a.Ended, b.Ended)) })
		x.guessBeginnings(pieces)
		if len(pieces) > 1 && isSequence(pieces) {
			all = append(all, pieces)
		}
	}
	return all
}

// guessBeginnings dates the files whose opening the hooks have not seen. Each follows the one
// before if it ends much later, unlike the files of ranks.
func (x *execution) guessBeginnings(pieces []piece) {
	for i := 1; i < len(pieces) && pieces[i].Began == 0; i++ {
		before := pieces[i-1]
		p := &pieces[i]
		started := max(x.Began, x.reader.status.Began)
		for _, e := range x.reader.processes.runningAt(p.Ended) {
			started = max(started, e.Began)
		}
		share := (p.Ended - started) / float64(len(pieces))
		if p.Ended-before.Ended > share/4 {
			p.Began = max(started, before.Ended)
		}
	}
}

// isSequence reports whether each file starts again after the one before, unlike those of ranks.
func isSequence(pieces []piece) bool {
	const flush = 0.05 // seconds by which the next file may be opened before the last one is closed
	for i, next := range pieces[1:] {
		last := pieces[i]
		slack := min(flush, max(0, last.Ended-last.Began)/4)
		if next.Began < last.Ended-slack || (next.First > last.First && next.First >= last.Last) {
			return false
		}
	}
	return true
}
