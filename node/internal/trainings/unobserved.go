package trainings

import (
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"sync"

	"github.com/deveronica/cvlab/cluster/metrics"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// unobserved returns the executions of programs without the hooks: those in the output and the metrics
// files, or else those in the logs that the run has written.
func (r *Reader) unobserved(ctx context.Context, l *layout) []*execution {
	found := r.whole.Selected().Found
	read := func(file string) []*execution {
		x := r.newExecution(&process{Stdout: file, Stderr: file, Command: file})
		x.selection = metrics.Selection{Files: map[string]metrics.Section{}, Found: found}
		if file == runs.Output {
			x.selection = new(layout).selectionOf(&x.process, found)
		} else {
			x.Values = []spec.Parameter{parameter("output_of", file)}
		}
		r.choose(ctx, x, []metrics.Section{{File: file, To: metrics.NoEnd}}, nil, true)
		list := r.split(ctx, l, x)
		// Otherwise a traceback may be that of a program whose end is known.
		if r.status.Script && (x.hasValues || len(l.writers[file]) == 0) {
			for _, pass := range list {
				r.guessFailure(ctx, pass)
			}
		}
		return filter(list, func(x *execution) bool { return x.hasValues || x.Error != "" })
	}
	list := read(runs.Output)
	if slices.ContainsFunc(list, func(x *execution) bool { return x.hasValues }) {
		return list
	}
	logs := filter(found, func(f runs.File) bool { return isLog(f.Path) && !l.claimed[f.Path] && !f.LooksSupplied() })
	for _, f := range logs[:min(len(logs), fsm.MaxTrainings+1)] {
		list = append(list, read(f.Path)...)
	}
	return list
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
