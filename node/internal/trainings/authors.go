package trainings

import (
	"context"
	"slices"

	"github.com/deveronica/cvlab/cluster/metrics"
)

// This file finds the authors of an execution: the programs that may have written its values.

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
		covered[e.Name] += size
		return size > 0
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
	return filter(r.processes.exits, func(e *exit) bool { return e.Began <= last+fileClockLag && last <= e.Ended })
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
			if o.Name == e.Name && ((isParallel && o.Digest != e.Digest) || (!isParallel && startsAgain)) {
				return true
			}
		}
	}
	return false
}
