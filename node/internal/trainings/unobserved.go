package trainings

import (
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"sync"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// unobserved returns the executions of programs without the hooks. They are in the metrics files,
// in the logs to which programs have printed, in the output, or else in any logs of the run.
func (r *Reader) unobserved(ctx context.Context, l *layout) []*execution {
	list := r.executionsIn(ctx, l, runs.Output)
	if slices.ContainsFunc(list, func(x *execution) bool { return x.isMeasured }) {
		return list
	}
	hasValues := slices.ContainsFunc(list, func(x *execution) bool { return x.hasValues })
	logs := filter(r.whole.Selected().Found, func(f runs.File) bool {
		isOwnLog := r.ownLogs[f.Path] && (isLog(f.Path) || mayBeLog(f.Path))
		isCandidate := (isLog(f.Path) && !hasValues) || isOwnLog
		return isCandidate && !l.claimed[f.Path] && !f.LooksSupplied()
	})
	var logged []*execution
	for _, f := range logs[:min(len(logs), fsm.MaxTrainings+1)] {
		isValid := func(x *execution) bool { return isLog(f.Path) || (x.hasResults && (x.trains || x.evaluates)) }
		logged = append(logged, filter(r.executionsIn(ctx, l, f.Path), isValid)...)
	}
	if !hasValues {
		return append(list, logged...)
	}
	// What no program has printed is an excerpt of the logs, as from tail.
	major := r.processes.majorPrograms()
	direct := filter(list, func(x *execution) bool {
		return x.hasValues && (!x.isAmong(logged) || slices.ContainsFunc(r.printersOf(ctx, l, x, major), r.printsDirectly))
	})
	hasCurves := slices.ContainsFunc(logged, func(x *execution) bool { return x.trains && x.evaluates })
	if len(direct) > 0 && !hasCurves {
		return list
	}
	direct = slices.DeleteFunc(direct, func(x *execution) bool { return r.replaceCopy(ctx, logged, x, r.printersOf(ctx, l, x, major)) })
	return append(logged, direct...)
}

// executionsIn returns the executions in a log, or in the output and the metrics files.
func (r *Reader) executionsIn(ctx context.Context, l *layout, file string) []*execution {
	x := r.newExecution(&process{Stdout: file, Stderr: file, Command: file})
	found := r.whole.Selected().Found
	x.selection = metrics.Selection{Files: map[string]metrics.Section{}, Found: found}
	section := metrics.Section{File: file, To: metrics.NoEnd}
	if file == runs.Output {
		x.selection = new(layout).selectionOf(&x.process, found)
		section.To = r.endBeforeExcerpts(ctx)
		x.isRepeated = section.To != metrics.NoEnd
	} else {
		x.Values = parametersOfLog(file)
		section.From = r.appendedAt(ctx, file)
	}
	r.choose(ctx, x, []metrics.Section{section}, nil, !x.isRepeated)
	list := r.split(ctx, l, x)
	// Otherwise a traceback may be that of a program whose end is known.
	if r.status.Script && (x.hasValues || len(l.writers[file]) == 0) {
		for _, pass := range list {
			r.guessFailure(ctx, pass)
		}
	}
	return filter(list, func(x *execution) bool { return x.hasValues || x.Error != "" })
}

// appendedAt returns where the attempt has begun to write to a log that it may have inherited.
func (r *Reader) appendedAt(ctx context.Context, file string) int64 {
	size := metrics.InheritedSize(ctx, r.files, file)
	for _, e := range r.processes.exits {
		if span, reaches := e.Output[file]; reaches && span.From < size {
			return 0 // the same text was written again
		}
	}
	return size
}

// withUnobserved adds such executions to the others, of which none trains.
func (r *Reader) withUnobserved(ctx context.Context, l *layout, list []*execution) []*execution {
	evaluates := func(x *execution) bool { return x.hasValues || x.Scores }
	hasEpochs := func(log metrics.Log) bool { return len(log.Passes) > 0 && log.Passes[0].Advances > 0 }
	tests := filter(list, evaluates)
	if len(tests) > 0 && !slices.ContainsFunc(r.whole.Logs(), hasEpochs) {
		return list
	}
	unobserved := r.unobserved(ctx, l)
	if len(tests) > len(unobserved) || (len(tests) > 0 && !r.status.Script) {
		return list
	}
	// What a test has printed is read with the training before it.
	list = filter(list, func(x *execution) bool { return !evaluates(x) || x.isMixed || x.log() != "" })
	// The values may also be those of parallel programs whose printing the hooks have missed.
	mixed := filter(list, func(x *execution) bool { return x.isMixed })
	hasValues := len(unobserved) > 0 && unobserved[0].hasValues
	if len(mixed) < 2 || mixed[0].Program != mixed[1].Program || !hasValues {
		return append(list, unobserved...)
	}
	for _, x := range mixed {
		x.Scores = true
	}
	return list
}

func parameter(key string, value any) spec.Parameter {
	text, _ := json.Marshal(value) // a string or a number
	return spec.Parameter{Key: key, Value: text}
}

// pattern compiles a regular expression on first use.
func pattern(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}
