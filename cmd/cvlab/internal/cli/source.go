package cli

import (
	"context"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm/spec"
)

// SourceHasName reports whether a source of files, such as sweep:grid:best or 17/last.pt, refers to
// its run by name.
func SourceHasName(source string) bool {
	run := strings.TrimPrefix(strings.TrimSpace(source), spec.BestRun)
	return IsName(strings.TrimSpace(run[:strings.IndexAny(run+"/", ":/")]))
}

// ResolveSource replaces the name of an experiment or a sweep in a source by its ID. Names may
// contain the separators, so the longest one that exists is taken.
func (env *Env) ResolveSource(ctx context.Context, source string) (_ string, err error) {
	if !SourceHasName(source) {
		return source, nil
	}
	prefix := ""
	resolve := env.ExperimentID
	rest, ofSweep := strings.CutPrefix(strings.TrimSpace(source), spec.BestRun)
	if ofSweep {
		prefix = spec.BestRun
		resolve = env.SweepID
	}
	// 17.2 is a training of run 17, unless a run has that name.
	if _, err := spec.ParseSource(source); err == nil {
		name, _, _ := strings.Cut(rest, ":")
		if found, err := env.lookUp(ctx, name); err != nil || len(found.list) == 0 {
			return source, err
		}
	}
	for end := len(rest); end > 0 && (err == nil || rest[:end]+":" != NamePrefix); end = strings.LastIndexAny(rest[:end], ":/") {
		var id uint64
		if id, err = resolve(ctx, rest[:end]); err == nil {
			return prefix + strconv.FormatUint(id, 10) + rest[end:], nil
		}
	}
	return "", err
}
