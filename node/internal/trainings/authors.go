package trainings

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
)

// This file finds the authors of an execution: the programs that may have written its values.

// authorsOf returns the authors of each execution.
func (r *Reader) authorsOf(ctx context.Context, l *layout, list []*execution, major map[string]bool) [][]*exit {
	authors := make([][]*exit, len(list))
	for i, x := range list {
		if authors[i] = r.printersOf(ctx, l, x, major); len(authors[i]) == 0 {
			authors[i] = r.writersOf(x)
		}
	}
	hasAuthor := len(slices.DeleteFunc(slices.Concat(authors...), r.processes.isServer)) > 0
	if n := len(list); n > 0 && (list[n-1].pass == n || (n == 1 && !hasAuthor)) {
		r.matchInOrder(list, authors)
	}
	return authors
}

// matchInOrder corrects the authors of the passes in one log, if a program has run once for each.
// Nothing else shows who has appended to a metrics file, or has printed through a buffer.
func (r *Reader) matchInOrder(passes []*execution, authors [][]*exit) {
	names := map[string]bool{}
	for _, e := range slices.DeleteFunc(slices.Concat(authors...), r.processes.isServer) {
		names[e.Name] = true
	}
	if len(names) == 0 {
		names[r.processes.longestProgram()] = true
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		isNamed := func(e *exit) bool { return e.Name == name }
		ordered := longestOf(filter(r.processes.exits, isNamed), len(passes))
		if !fitsOrder(ordered, authors) {
			continue
		}
		for i, e := range ordered {
			passes[i].hasGuessedAuthor = passes[i].hasGuessedAuthor || !slices.Contains(authors[i], e)
			authors[i] = append(slices.DeleteFunc(authors[i], isNamed), e)
		}
	}
}

// longestProgram returns the name of the major program with the longest invocation, or "".
func (l *processList) longestProgram() string {
	major := l.majorPrograms()
	longest := new(exit)
	for _, e := range l.exits {
		if major[e.Name] && !l.hasHooks(e) && e.duration() > longest.duration() {
			longest = e
		}
	}
	return longest.Name
}

// longestOf returns the n longest invocations in their order, or nil if they do not stand out. It
// reorders list.
func longestOf(list []*exit, n int) []*exit {
	slices.SortFunc(list, func(a, b *exit) int { return cmp.Compare(b.duration(), a.duration()) })
	if len(list) < n || (len(list) > n && 2*list[n].duration() > list[n-1].duration()) {
		return nil
	}
	slices.SortFunc(list[:n], func(a, b *exit) int { return cmp.Compare(a.Began, b.Began) })
	return list[:n]
}

// fitsOrder reports whether invocations follow each other, and none follows its pass.
func fitsOrder(ordered []*exit, authors [][]*exit) bool {
	for i, e := range ordered {
		hasBegun := func(o *exit) bool { return e.Began < o.Ended }
		known := filter(authors[i], func(o *exit) bool { return o.Name == e.Name })
		if (i > 0 && e.overlaps(ordered[i-1])) || (len(known) > 0 && !slices.ContainsFunc(known, hasBegun)) {
			return false
		}
	}
	return true
}

// commandsOf returns the first command of each program among some authors, sorted.
func (l *processList) commandsOf(authors []*exit) (commands []string) {
	for _, e := range authors {
		precedes := func(o *exit) bool { return o != e && o.Name == e.Name && o.Ended <= e.Began }
		if !e.Main && !l.hasHooks(e) && !slices.ContainsFunc(authors, precedes) {
			commands = append(commands, e.command())
		}
	}
	slices.Sort(commands)
	return slices.Compact(commands)
}

// compareAuthors reports whether two executions are known to be of the same commands, or of
// different ones. A monitor may be among the authors of only one.
func compareAuthors(a, b *execution) (same, differ bool) {
	if len(a.authors) == 0 || len(b.authors) == 0 {
		return false, false
	}
	shared := filter(a.authors, func(command string) bool { return slices.Contains(b.authors, command) })
	same = len(shared) >= min(len(a.authors), len(b.authors))
	return same, !same
}

// printersOf returns the programs that have run while most of an execution's values were printed,
// and whose output reaches the same file.
func (r *Reader) printersOf(ctx context.Context, l *layout, x *execution, major map[string]bool) []*exit {
	printed := r.printedBy(ctx, x, false)
	if printed == nil {
		return nil
	}
	s := x.selection.Output
	if passes := printedPasses(printed); len(passes) > 0 {
		s.From, s.To = s.From+passes[0].Offset, s.From+passes[len(passes)-1].End
	} else if x.isMeasured {
		return nil
	} else {
		_, s.To = r.tail(ctx, s, 0)
	}
	prints := map[string]bool{} // the programs during which values have certainly appeared
	for _, e := range r.processes.exits {
		if span := e.Output[s.File]; span.Seen > span.From && l.visible(s.File, span.Seen) > s.From {
			prints[e.Name] = true
		}
	}
	covered := map[string]int64{} // bytes, by program
	list := filter(r.processes.exits, func(e *exit) bool {
		span := e.Output[s.File]
		// What follows a short probe is rather the next command's.
		if major[e.Name] || prints[e.Name] {
			span.Seen = span.To
		}
		size := max(0, min(s.To, l.visible(s.File, span.Seen))-max(s.From, l.visible(s.File, span.From)))
		overwrites := func(o *exit) bool {
			next, reaches := o.Output[s.File]
			return reaches && o != e && o.Began >= e.Ended && next.From < e.Output[s.File].Seen
		}
		if size == 0 || slices.ContainsFunc(r.processes.exits, overwrites) {
			return false
		}
		covered[e.Name] += size
		return true
	})
	return filter(list, func(e *exit) bool { return 2*covered[e.Name] >= s.To-s.From })
}

// writersOf returns the programs that ran when the files with an execution's values changed last.
func (r *Reader) writersOf(x *execution) []*exit {
	var last float64
	for _, log := range x.run.Logs() {
		section := x.selection.Files[log.File]
		if log.File == "" && !x.isMeasured {
			section = x.selection.Output
		}
		for _, f := range x.selection.Found {
			if f.Path == section.File && section.To == metrics.NoEnd && section.Limit == 0 {
				last = max(last, metrics.Seconds(f.Modified))
			}
		}
	}
	return r.processes.runningAt(last)
}

// runningAt returns the programs that ran at the modification time of a file.
func (l *processList) runningAt(at float64) []*exit {
	list := filter(l.exits, func(e *exit) bool { return e.Began <= at+fileClockLag && at <= e.Ended })
	// A last write just before an exit is likelier than one at the start of the next program.
	if begun := filter(list, func(e *exit) bool { return e.Began <= at }); len(begun) > 0 {
		return begun
	}
	return list
}

// latestOf omits the programs that were started again later.
func latestOf(list []*exit) []*exit {
	return filter(list, func(e *exit) bool {
		return !slices.ContainsFunc(list, func(o *exit) bool { return o != e && o.Name == e.Name && o.Ended > e.Ended && !o.overlaps(e) })
	})
}

// mixes reports whether the authors of an execution seem to be several trainings. They are
// invocations of one program that run side by side with different arguments, or that do not
// continue each other.
func (x *execution) mixes(authors []*exit) bool {
	hasFinalScores := !x.trains && x.evaluates && x.mostValues() > 1
	startsAgain := hasFinalScores || slices.ContainsFunc(x.run.Series(), func(s metrics.Series) bool { return s.Unsorted })
	for i, e := range authors {
		for _, o := range authors[:i] {
			isParallel := o.overlaps(e)
			areSeparate := (isParallel && o.Digest != e.Digest) || (!isParallel && startsAgain)
			if o.Name == e.Name && areSeparate {
				return true
			}
		}
	}
	return false
}
