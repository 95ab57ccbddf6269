package trainings

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"unicode"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/fsm/spec"
)

// This file splits a process that trains several times, as over folds.

// split returns the passes of an execution, or else the execution.
func (r *Reader) split(ctx context.Context, l *layout, x *execution) []*execution {
	whole := []*execution{x}
	if !x.hasValues {
		return whole
	}
	files := x.filePieces(ctx)
	var inFiles int
	for _, pieces := range files {
		inFiles = max(inFiles, len(pieces))
	}
	x.sharedFile = r.overwrittenFile(l, x)
	printed := r.printedBy(ctx, x, inFiles > 1 || x.sharedFile != "")
	output := r.outputPieces(ctx, x, printed)
	n := inFiles
	lastMayLack := x.state != fsm.TrainingFinished
	if inFiles < 2 || (lastMayLack && len(output) == n+1) {
		n = len(output)
	}
	if n < 2 {
		// Another attempt may have the other passes.
		if labels := append(labelsOf(output), r.countedLabels(x, 1)...); len(labels) > 0 {
			x.label = labels[0]
		}
		x.isMerged = x.filesRepeat() || r.endsRepeatedly(x, printed)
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
	if labels == nil && len(output) == n && inFiles < 2 {
		labels = stageLabels(output)
	}
	if labels == nil && inFiles < 2 && !r.hasPasses(ctx, x, printed, output) {
		x.isMerged = x.isMerged || x.filesRepeat()
		return whole
	}
	areStages := labels != nil && labels[0].Key == stageKey
	if logsOneCurve := x.isMeasured && inFiles < 2 && x.sharedFile == ""; areStages && logsOneCurve {
		return whole
	}
	areAlike := !areStages && (labels != nil || n > 2)
	if areAlike && len(output) == n && !lastMayLack {
		r.cutSummary(ctx, output[n-2].section, &output[n-1].section)
	}
	list := make([]*execution, n)
	for i := range list {
		list[i] = r.pass(ctx, x, i, n, files, output)
	}
	if inFiles < 2 && (!list[0].hasValues || (!list[n-1].hasValues && !lastMayLack)) { // the lines are no headings
		mayFollowEach := list[0].evaluates && list[1].evaluates
		isOfNextProgram := output[n-1].Advances > 0 && output[n-1].section.From >= x.selection.Output.To
		x.isMerged = mayFollowEach || isOfNextProgram
		return whole
	}
	if labels == nil {
		labels = labelsOf(loggedHeadings(list))
	}
	if mayBeRanks := n == x.World && list[0].selection.Tracked != ""; labels == nil && (mayBeRanks || inFiles > fsm.MaxTrainings) {
		x.isMerged = !mayBeRanks && x.evaluates
		return whole
	}
	if x.isMeasured {
		list[0].sharedFile = cmp.Or(x.unsplitFile(list), l.appendedByOthers(x, files))
	} else {
		list[0].sharedFile = x.sharedFile
	}
	// If the numbers of the headings repeat, as in a grid, the last pass has all the rest.
	if hasNoEpochs := inFiles < 2 && output[0].Advances == 0; hasNoEpochs {
		list[n-1].isMerged = list[n-1].mostValues() >= 2*list[0].mostValues()
	}
	for i, label := range labels {
		list[i].label = label
	}
	return list
}

// hasPasses reports whether epochs that start again in the output, without a name, are trainings.
// If they only may be, it sets x.isMerged.
func (r *Reader) hasPasses(ctx context.Context, x *execution, printed *metrics.Run, output []piece) bool {
	n := len(output)
	series := printed.Series()
	if hasNoEpochs := output[0].Advances == 0; hasNoEpochs { // only headings have divided it
		return true
	}
	countsOn := func(s metrics.Series) bool {
		return s.IsPrinted() && !s.Unsorted && s.All.From <= 1 && s.All.To >= 2 && int(s.All.N) >= n && n > 2
	}
	namesRound := func(p piece) bool { return possibleLoop().MatchString(p.heading) }
	isInner := innerLoop().MatchString(output[1].heading)
	mayBeInner := isInner || slices.ContainsFunc(output[1:], namesRound) || slices.ContainsFunc(series, countsOn)
	differs := func(p piece) bool { return p.Sum != output[0].Sum }
	if printsAgain := !mayBeInner && x.sharedFile == "" && !slices.ContainsFunc(output, differs); printsAgain {
		if !x.isMeasured {
			x.selection.Output = output[0].section
			x.isRepeated = true
			x.key += " once"
			x.run = r.read(ctx, x.key, x.selection)
		}
		return false
	}
	isPrintingRank := func(p *process) bool { return p.Rank > 0 && p.Counts && p.Program == x.Program }
	if n <= x.World && slices.ContainsFunc(r.processes.all, isPrintingRank) {
		return false
	}
	// An inner loop is rarely validated after each of its epochs.
	eachValidates := slices.ContainsFunc(series, func(s metrics.Series) bool {
		return s.IsPrinted() && s.Unsorted && int(s.All.N) > n+1 && metricname.SplitOf(s.Key, nil).HeldOut()
	})
	var separate bool
	switch {
	case isInner:
	case x.isMeasured && x.sharedFile == "": // its files say otherwise, and it may print its history again
		separate = eachValidates && n > 2
	default:
		separate = eachValidates || (!mayBeInner && n <= fsm.MaxTrainings)
	}
	evaluatesOften := x.evaluates && (x.isMeasured || slices.ContainsFunc(series, func(s metrics.Series) bool {
		return s.IsPrinted() && s.All.N > 1 && metricname.GuessGoal(s.Key) != "" && !metrics.IsTrainingLoss(s.Key)
	}))
	x.isMerged = !separate && (eachValidates || (evaluatesOften && !isInner))
	return separate
}

// unsplitFile returns a metrics file with evaluations, if the passes have none.
func (x *execution) unsplitFile(passes []*execution) string {
	isCovered := func(p *execution) bool { return p.evaluates || p.selection.Tracked != "" } // see SummaryKeys
	if slices.ContainsFunc(passes, isCovered) {
		return ""
	}
	for _, log := range x.run.Logs() {
		if log.File != "" && log.Evaluates {
			return log.File
		}
	}
	return ""
}

// appendedByOthers returns a file whose passes may be those of earlier invocations, or "". The
// hooks have not seen its writers.
func (l *layout) appendedByOthers(x *execution, files [][]piece) string {
	hasPredecessor := slices.ContainsFunc(l.leaders, func(p *process) bool { return p.Program == x.Program && p.Began < x.Began })
	for _, pieces := range files {
		if s := pieces[0].section; hasPredecessor && s.Limit > 0 && s.File != "" && !l.claimed[s.File] && pieces[0].Began < x.Began {
			return s.File
		}
	}
	return ""
}

// pass returns one of the n passes of an execution.
func (r *Reader) pass(ctx context.Context, of *execution, i, n int, files [][]piece, output []piece) *execution {
	x := *of
	x.key = fmt.Sprint(of.key, " ", i)
	x.pass = i + 1
	x.doubts = doubts{}
	if !x.isParallel { // the passes share one list
		x.written = nil
	}
	s := &x.selection
	s.Output = metrics.Section{}
	s.Files = map[string]metrics.Section{}
	s.Stores = false
	for k, pieces := range append(slices.Clip(files), output) {
		if i >= len(pieces) {
			continue
		}
		switch p := pieces[i]; {
		case k == len(files):
			s.Output = p.section
		case p.ID != "":
			s.Stores = true
			s.Tracked = p.ID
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
		x.state = fsm.TrainingFinished
		x.Error = ""
		x.isStopped = false
	}
	x.run = r.read(ctx, x.key, *s)
	x.content = r.contentOf(x.run)
	x.trains = x.trains || (i < len(output) && (of.trains || output[0].Advances > 0))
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
