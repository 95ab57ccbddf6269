package results

import (
	"context"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/saves"
)

// inheritedRetry is how long a missing list of inherited files is not requested again from other
// machines. Their copy of it may arrive after the metrics files.
const inheritedRetry = 10 * time.Second

// inheritedList caches the list of the files that an attempt inherited.
type inheritedList struct {
	mu    sync.Mutex
	files map[string]runs.Input
	saved time.Time // of the inherited file from which a program is most likely to resume
	tried time.Time
}

// Inputs implements metrics.WithInputs.
func (f runFiles) Inputs(ctx context.Context) map[string]runs.Input {
	l := f.inherited
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.files != nil || (f.dir == "" && time.Since(l.tried) < inheritedRetry) {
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
	top := 0
	for name, input := range in.Files {
		switch rank := saves.ResumeRank(name); {
		case formats.Holds(name):
			l.files[name] = input
		case input.Supplied() || !saves.MayHoldProgress(name):
		case rank > top, rank == top && input.Modified.After(l.saved):
			top = rank
			l.saved = input.Modified
		}
	}
	return l.files
}

// newestSave returns when the inherited file was written from which the attempt is most likely to
// resume, or zero. listed is false if it is unknown which files it has inherited.
func (f runFiles) newestSave(ctx context.Context) (at time.Time, listed bool) {
	listed = f.Inputs(ctx) != nil
	f.inherited.mu.Lock()
	defer f.inherited.mu.Unlock()
	return f.inherited.saved, listed
}

// untouched reports whether a file is inherited and has not been written since.
func untouched(inherited map[string]runs.Input, f runs.File) bool {
	was, known := inherited[f.Path]
	return known && was.Unchanged(f.Size, f.Modified)
}
