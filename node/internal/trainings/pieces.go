package trainings

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/metrics"
	"github.com/deveronica/cvlab/cluster/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs"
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
	if n := len(passes); n > 1 && passes[n-1].Advances == 0 && !x.state.Unfinished() {
		return passes[:n-1]
	}
	return passes
}

// printedBy returns a Run that has read only the output of an execution, or nil. Beside metrics files,
// that waits for its end and for a sign of passes, unless the caller expects them.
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
	s.Files, s.Stores = map[string]metrics.Section{}, false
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
	whole, passes := x.selection.Output, printedPasses(printed)
	if advances := len(passes) > 0 && passes[0].Advances > 0; !advances && !x.isMeasured {
		return r.foldPieces(ctx, x)
	}
	if len(passes) < 2 && x.state == fsm.TrainingRunning {
		return nil
	}
	for i, pass := range x.certain(passes) {
		p, start := piece{Pass: pass, section: whole}, whole.From+pass.Offset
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

// filePieces returns the passes of each metrics file that has several, and of each series of files.
func (x *execution) filePieces() (all [][]piece) {
	series := map[string][]piece{}
	for _, log := range x.run.Logs() {
		section := x.selection.Files[log.File]
		passes := x.certain(log.Passes)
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
		case len(passes) == 1 && log.Evaluates && (passes[0].Advances > 0 || x.state.Unfinished()):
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
		slices.SortStableFunc(pieces, func(a, b piece) int { return cmp.Compare(a.Began, b.Began) })
		if len(pieces) > 1 && isSequence(pieces) {
			all = append(all, pieces)
		}
	}
	return all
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
