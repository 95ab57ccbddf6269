package results

import (
	"context"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/metrics"
	"github.com/deveronica/cvlab/cluster/runs"
)

// inheritedRetry is how long a missing list of inherited files is not requested again from other
// machines. Their copy of it may arrive after the metrics files.
const inheritedRetry = 10 * time.Second

// inheritedList caches the list of the files that an attempt inherited.
type inheritedList struct {
	mu    sync.Mutex
	files map[string]runs.Input
	tried time.Time
}

// Inputs implements metrics.WithInputs.
func (f runFiles) Inputs(ctx context.Context) map[string]runs.Input {
	l := f.inherited
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.files != nil || f.dir == "" && time.Since(l.tried) < inheritedRetry {
		return l.files
	}
	l.tried = time.Now()
	parse := runs.ReadInputs
	file, err := f.Open(ctx, runs.InputsFile)
	if err != nil {
		parse = runs.ReadLegacyInputs
		file, err = f.Open(ctx, runs.InheritedFile)
	}
	if err != nil {
		return nil
	}
	defer file.Close()
	in, err := parse(file)
	if err != nil {
		return nil // a damaged manifest counts as missing
	}
	l.files = map[string]runs.Input{}
	for name, input := range in.Files {
		if metrics.Holds(name) {
			l.files[name] = input
		}
	}
	return l.files
}

// untouched reports whether a file is inherited and has not been written since.
func untouched(inherited map[string]runs.Input, f runs.File) bool {
	was, known := inherited[f.Path]
	return known && was.Unchanged(f.Size, f.Modified)
}
