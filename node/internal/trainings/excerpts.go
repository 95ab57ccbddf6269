package trainings

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
)

// This file tells what programs have printed from the copies and excerpts of their logs.

// findOwnLogs returns the files that take the place of the run's output for their programs. The
// copy that tee makes does so if other trainings may share that output, but not the file.
func (r *Reader) findOwnLogs() map[string]bool {
	major := r.processes.majorPrograms()
	writers := map[string][]*exit{}
	invocations := map[string]int{}
	for _, e := range r.processes.exits {
		invocations[e.Name]++
		for file, span := range e.Output {
			if span.To > span.From || e.Stdout == file || major[e.Name] {
				writers[file] = append(writers[file], e)
			}
		}
	}
	own := map[string]bool{}
	for file, list := range writers {
		isCopy := slices.ContainsFunc(list, func(e *exit) bool { return e.Stdout != file })
		isShared := slices.ContainsFunc(list[1:], func(e *exit) bool { return e.Name == list[0].Name || !e.overlaps(list[0]) })
		isNumbered := len(parametersOfLog(file)) > 1
		mayHaveOthers := isNumbered || r.status.Number > 1 || invocations[list[0].Name] > 1
		own[file] = isOwnFile(file) && (!isCopy || (!isShared && mayHaveOthers))
	}
	return own
}

// printsDirectly reports whether a program may have printed values to the run's output alone.
func (r *Reader) printsDirectly(e *exit) bool {
	for file := range e.Output {
		if r.ownLogs[file] {
			return false
		}
	}
	return !e.Main && !r.processes.hasHooks(e) && !r.processes.isServer(e)
}

// quotesOneOf reports whether an execution of an attempt is only a script's excerpt of the logs of
// earlier attempts.
func (x *execution) quotesOneOf(earlier []*execution, a *Attempt) bool {
	if !a.isOnlyScript || !x.hasValues || x.Began > 0 || x.isMeasured || x.log() != "" {
		return false
	}
	earlier = filter(earlier, func(o *execution) bool { return o.Began > 0 || o.authors != nil })
	return !x.hasDirectAuthor && x.isAmong(earlier)
}

// isAmong reports whether some executions have all the metrics of x, by name or by their values.
func (x *execution) isAmong(others []*execution) bool {
	var known []metrics.Series
	for _, o := range filter(others, func(o *execution) bool { return o.hasValues }) {
		known = append(known, filter(o.run.Series(), func(s metrics.Series) bool { return s.File != metrics.SystemFile })...)
	}
	isKnown := func(key string, value float64) bool {
		return slices.ContainsFunc(known, func(s metrics.Series) bool {
			isRenamed := strings.Contains(key, s.Key) && s.All.Min <= value && value <= s.All.Max
			return s.Key == key || isRenamed || slices.Contains([]float64{s.All.Min, s.All.Max, s.All.Last}, value)
		})
	}
	return len(known) > 0 && !slices.ContainsFunc(x.run.Series(), func(s metrics.Series) bool {
		return s.IsPrinted() && (!isKnown(s.Key, s.All.Min) || !isKnown(s.Key, s.All.Max))
	})
}

var (
	decimal    = pattern(`\d\.\d`)
	grepPrefix = pattern(`^(?:[^\s:]+\.[a-z]+:)?(?:\d+:)*`) // a file name and a line number
)

// endBeforeExcerpts returns where the last program's part of the output ends, if the script has
// only repeated earlier lines after it. Otherwise it returns metrics.NoEnd. The supervisor's
// offsets are too coarse, but the copy that tee has made ends at the same text.
func (r *Reader) endBeforeExcerpts(ctx context.Context) int64 {
	const compared, searched = 256, 1 << 20
	last, copied := r.processes.lastCopied()
	if last == nil || last.Running || !r.status.Over {
		return metrics.NoEnd
	}
	ending, _ := r.tail(ctx, metrics.Section{File: copied, From: last.Output[copied].From, To: metrics.NoEnd}, compared)
	span := last.Output[runs.Output]
	from := max(0, span.Seen-int64(len(ending)))
	before, rest, _ := bytes.Cut(r.text(ctx, runs.Output, from, from+searched), ending)
	end := from + int64(len(before)+len(ending))
	isFound := decimal().Match(ending) && end > span.From
	isAllRead := end+int64(len(rest)) < from+searched
	if !isFound || !isAllRead || !r.repeatsLines(ctx, rest, end, copied) {
		return metrics.NoEnd
	}
	return end
}

// lastCopied returns the last program that has printed to the run's output, and another file that
// it has reached. It returns nil if there is none.
func (l *processList) lastCopied() (last *exit, copied string) {
	for _, e := range l.exits {
		files := filter(slices.Sorted(maps.Keys(e.Output)), isOwnFile)
		switch span := e.Output[runs.Output]; {
		case e.Stdout == runs.Output && len(files) > 0:
			last = e
			copied = files[0]
		case last != nil && e.Began >= last.Ended && span.To > span.From:
			last = nil
		}
	}
	return last, copied
}

// repeatsLines reports whether a text has lines with values, all of which are also in the output
// before an offset, or in tee's copy. Another log could be that of a short, unobserved test.
func (r *Reader) repeatsLines(ctx context.Context, text []byte, offset int64, copied string) bool {
	const searched = 8 << 20
	sources := []metrics.Section{{File: copied, To: metrics.NoEnd}, {File: runs.Output, To: offset}}
	withoutPrefix := func(line []byte) string { return string(line[len(grepPrefix().Find(line)):]) }
	unseen := map[string]bool{}
	for line := range bytes.Lines(text) {
		if decimal().Match(line) {
			unseen[withoutPrefix(line)] = true
		}
	}
	return len(unseen) > 0 && slices.ContainsFunc(sources, func(s metrics.Section) bool {
		old, _ := r.tail(ctx, s, searched)
		for line := range bytes.Lines(old) {
			delete(unseen, withoutPrefix(line))
		}
		return len(unseen) == 0
	})
}

// replaceCopy puts an execution in the output in the place of its copy among logged, and reports
// whether there is one. The output has further values, such as those of a test, but only the copy's
// name may tell its seed.
func (r *Reader) replaceCopy(ctx context.Context, logged []*execution, x *execution, printers []*exit) bool {
	for i, o := range slices.Backward(logged) {
		isCopied := slices.ContainsFunc(printers, func(e *exit) bool {
			span := e.Output[o.log()]
			return span.To > span.From && e.Stdout != o.log() && !r.processes.isParallel(e)
		})
		if isCopied && x.hasPositions() && bytes.Equal(r.firstReport(ctx, x), r.firstReport(ctx, o)) {
			x.Command = o.Command
			x.Values = o.Values
			x.pass = o.pass
			x.label = o.label
			logged[i] = x
			return true
		}
	}
	return false
}

// firstReport returns the beginning of the first line in which an execution prints a position.
func (r *Reader) firstReport(ctx context.Context, x *execution) []byte {
	s := x.selection.Output
	start := s.From + x.firstPass().Offset
	line, _, _ := bytes.Cut(r.text(ctx, s.File, start, start+firstLine), []byte("\n"))
	return line
}
