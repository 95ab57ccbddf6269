package trainings

import (
	"slices"

	"github.com/deveronica/cvlab/cluster/metrics"
)

// This file tells what programs have printed from the copies and excerpts of their logs.

// findOwnLogs returns the files that take the place of the run's output for their programs. The
// copy that tee makes does so if other trainings may share that output, but not the file.
func (r *Reader) findOwnLogs() map[string]bool {
	writers, invocations := map[string][]*exit{}, map[string]int{}
	for _, e := range r.processes.exits {
		invocations[e.Name]++
		for file := range e.Output {
			writers[file] = append(writers[file], e)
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

// quotesOneOf reports whether an execution is only a script's excerpt of an earlier attempt's logs.
func (x *execution) quotesOneOf(trained []*execution) bool {
	if !x.hasValues || x.Began > 0 || x.isMeasured || x.log() != "" || x.hasDirectAuthor {
		return false
	}
	return x.isAmong(filter(trained, func(o *execution) bool { return o.reader != x.reader && (o.Began > 0 || o.authors != nil) }))
}

// isAmong reports whether one of some executions has all the metrics of x.
func (x *execution) isAmong(others []*execution) bool {
	return slices.ContainsFunc(others, func(o *execution) bool {
		if !o.hasValues {
			return false
		}
		has := map[string]bool{}
		for _, s := range o.run.Series() {
			has[s.Key] = true
		}
		return !slices.ContainsFunc(x.run.Series(), func(s metrics.Series) bool { return s.IsPrinted() && !has[s.Key] })
	})
}
