package trainings

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/deveronica/cvlab/cluster/metrics"
	"github.com/deveronica/cvlab/cluster/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// This file splits a process that trains several times, as over folds.

// piece is what one pass has written to one log.
type piece struct {
	metrics.Pass
	section metrics.Section
	heading string // text that may name the pass
}

// headingSize is the number of bytes before a pass that are searched for its heading.
const headingSize = 32 << 10

// split returns the passes of an execution, or else the execution.
func (r *Reader) split(ctx context.Context, x *execution) []*execution {
	whole := []*execution{x}
	if !x.hasValues {
		return whole
	}
	files := x.filePieces()
	var inFiles int
	for _, pieces := range files {
		inFiles = max(inFiles, len(pieces))
	}
	output, n := r.outputPieces(ctx, x, inFiles > 1), inFiles
	lastMayLack := x.state != fsm.TrainingFinished
	if inFiles < 2 || (lastMayLack && len(output) == n+1) {
		n = len(output)
	}
	if n < 2 {
		// Another attempt may have the other passes.
		if labels := append(labelsOf(output), r.countedLabels(x, 1)...); len(labels) > 0 {
			x.label = labels[0]
		}
		return whole
	}
	hasAll := func(pieces []piece) bool { return len(pieces) == n || (lastMayLack && len(pieces) == n-1) }
	if files = filter(files, hasAll); !hasAll(output) {
		output = nil
	}
	logs := append(files, output)
	var labels []spec.Parameter
	for _, pieces := range logs {
		if labels == nil && len(pieces) == n {
			labels = labelsOf(pieces)
		}
	}
	if labels == nil {
		labels = r.countedLabels(x, n)
	}
	if labels == nil && len(output) == n && !x.isMeasured {
		labels = stageLabels(output)
	}
	if labels == nil && inFiles < 2 && !r.hasPasses(ctx, x, output) {
		return whole
	}
	areAlike := n > 2
	if labels != nil {
		areAlike = labels[0].Key != stageKey
	}
	if areAlike && len(output) == n && !lastMayLack {
		r.cutSummary(ctx, output[n-2].section, &output[n-1].section)
	}
	list := make([]*execution, n)
	for i := range list {
		list[i] = r.pass(ctx, x, i, n, files, output)
	}
	if inFiles < 2 && (!list[0].hasValues || (!list[n-1].hasValues && !lastMayLack)) { // the lines are no headings
		return whole
	}
	if labels == nil {
		labels = labelsOf(loggedHeadings(list))
	}
	if mayBeRanks := n == x.World && list[0].selection.Tracked != ""; labels == nil && (mayBeRanks || n > fsm.MaxTrainings) {
		return whole
	}
	for i, label := range labels {
		list[i].label = label
	}
	return list
}

// hasPasses reports whether epochs that start again in the output, without a name, are trainings.
func (r *Reader) hasPasses(ctx context.Context, x *execution, output []piece) bool {
	if x.isMeasured || len(output) > fsm.MaxTrainings || innerLoop().MatchString(output[1].heading) {
		return false
	}
	// The passes are an inner loop if a series counts on through them.
	countsOn := func(s metrics.Series) bool {
		return s.IsPrinted() && !s.Unsorted && s.All.From <= 1 && s.All.To >= 2 && int(s.All.N) >= len(output) && len(output) > 2
	}
	if slices.ContainsFunc(x.run.Series(), countsOn) {
		return false
	}
	if !slices.ContainsFunc(output, func(p piece) bool { return p.Sum != output[0].Sum }) {
		x.selection.Output, x.isRepeated = output[0].section, true
		x.key += " once"
		x.run = r.read(ctx, x.key, x.selection)
		return false
	}
	isPrintingRank := func(p *process) bool { return p.Rank > 0 && p.Counts && p.Program == x.Program }
	return len(output) > x.World || !slices.ContainsFunc(r.processes.all, isPrintingRank)
}

// pass returns one of the n passes of an execution.
func (r *Reader) pass(ctx context.Context, of *execution, i, n int, files [][]piece, output []piece) *execution {
	x := *of
	x.key, x.pass = fmt.Sprint(of.key, " ", i), i+1
	if !x.isParallel { // the passes share one list
		x.written = nil
	}
	s := &x.selection
	s.Output, s.Files, s.Stores = metrics.Section{}, map[string]metrics.Section{}, false
	for k, pieces := range append(slices.Clip(files), output) {
		if i >= len(pieces) {
			continue
		}
		switch p := pieces[i]; {
		case k == len(files):
			s.Output = p.section
		case p.ID != "":
			s.Stores, s.Tracked = true, p.ID
		default:
			// A directory of its own may have further files, such as those of a final test.
			dir := path.Dir(p.section.File)
			hasOwnDir := dir != path.Dir(pieces[(i+1)%len(pieces)].section.File)
			for name, section := range of.selection.Files {
				if hasOwnDir && path.Dir(name) == dir {
					s.Files[name] = section
				}
			}
			s.Files[p.section.File] = p.section
			x.Values = slices.Concat(of.Configs[p.section.File], x.Values)
		}
		if i > 0 {
			s.Since = max(s.Since, pieces[i-1].Ended)
		}
		if i+1 < len(pieces) {
			s.Until = cmp.Or(pieces[i+1].Began, s.Until)
		}
	}
	if i < n-1 {
		x.state, x.Error, x.isStopped = fsm.TrainingFinished, "", false
	}
	x.run = r.read(ctx, x.key, *s)
	x.content = r.contentOf(x.run)
	x.trains = x.trains || (i < len(output) && (of.trains || output[0].Advances > 0))
	if left, _ := x.run.EpochsLeft(); left > 0 && x.state == fsm.TrainingFinished { // it may have caught an error
		r.guessFailure(ctx, &x)
	}
	return &x
}

// cutSummary removes the final lines of the last pass that the one before has nothing like, since
// they sum up all passes.
func (r *Reader) cutSummary(ctx context.Context, before metrics.Section, last *metrics.Section) {
	letters := func(line []byte) string {
		return string(bytes.Join(bytes.FieldsFunc(line, func(c rune) bool { return !unicode.IsLetter(c) }), nil))
	}
	usual := map[string]bool{}
	text, _ := r.tail(ctx, before, headingSize)
	for line := range bytes.Lines(text) {
		usual[letters(line)] = true
	}
	delete(usual, "")
	text, offset := r.tail(ctx, *last, headingSize)
	if traceback().Match(text) {
		return
	}
	for line := range bytes.Lines(text) {
		if offset += int64(len(line)); usual[letters(line)] {
			last.To = offset
		}
	}
}

// foldLine matches a line that begins with the number of a fold or seed.
var foldLine = pattern(`(?im)^[^\w\n]*(?:fold|seed)[ :=#]{0,3}(\d{1,6})\b.*`)

// foldPieces splits an output whose epochs never advance at the headings of its folds.
func (r *Reader) foldPieces(ctx context.Context, x *execution) (list []piece) {
	const longest = 1 << 20
	whole := x.selection.Output
	if !x.evaluates || x.state == fsm.TrainingRunning {
		return nil
	}
	text, offset := r.tail(ctx, whole, longest)
	var numbers []string
	for _, at := range foldLine().FindAllSubmatchIndex(text, 100*fsm.MaxTrainings) {
		if number := string(text[at[2]:at[3]]); !slices.Contains(numbers, number) && offset == whole.From {
			p := piece{section: whole, heading: string(text[at[0]:at[1]])}
			if n := len(list); n > 0 {
				p.section.From = offset + int64(at[0])
				list[n-1].section.To = p.section.From
			}
			numbers, list = append(numbers, number), append(list, p)
		}
	}
	return list[:min(len(list), fsm.MaxTrainings+1)]
}

// certain omits a last pass of a single position, which is rather the test of an early checkpoint.
func (x *execution) certain(passes []metrics.Pass) []metrics.Pass {
	if n := len(passes); n > 1 && passes[n-1].Advances == 0 && !x.state.Unfinished() {
		return passes[:n-1]
	}
	return passes
}

// outputPieces returns the passes in the output. Beside metrics files, that is read only if needed.
func (r *Reader) outputPieces(ctx context.Context, x *execution, needed bool) (list []piece) {
	run, whole := x.run, x.selection.Output
	if whole.File == "" {
		return nil
	}
	if x.isMeasured {
		if !needed && (x.state == fsm.TrainingRunning || !foldName().Match(r.text(ctx, whole.File, whole.From, whole.From+headingSize))) {
			return nil
		}
		s := x.selection
		s.Files, s.Stores = map[string]metrics.Section{}, false
		run = r.read(ctx, x.key+" output", s)
	}
	advances := func(log metrics.Log) bool { return len(log.Passes) > 0 && log.Passes[0].Advances > 0 }
	if !x.isMeasured && !slices.ContainsFunc(run.Logs(), advances) {
		return r.foldPieces(ctx, x)
	}
	for _, log := range run.Logs() {
		if log.File != "" || (len(log.Passes) < 2 && x.state == fsm.TrainingRunning) {
			continue
		}
		for i, pass := range x.certain(log.Passes) {
			const firstLine = 200 // bytes
			p, start := piece{Pass: pass, section: whole}, whole.From+pass.Offset
			if i > 0 {
				p.section.From, list[i-1].section.To = start, start
			}
			before := r.text(ctx, whole.File, max(whole.From+pass.After, start-headingSize), start)
			first, _, _ := bytes.Cut(r.text(ctx, whole.File, start, start+firstLine), []byte("\n"))
			p.heading = string(before) + string(first)
			list = append(list, p)
		}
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
