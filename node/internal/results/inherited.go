package results

import (
	"context"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
)

// inheritedRetry is how long a missing list of inherited files is not requested again from other
// machines. Their copy of it may arrive after the metrics files.
const inheritedRetry = 10 * time.Second

// inheritedList caches the list of the files that an attempt inherited.
type inheritedList struct {
	mu    sync.Mutex
	files map[string]runs.Inherited
	tried time.Time
}

// Inherited implements metrics.Heir.
func (f runFiles) Inherited(ctx context.Context) map[string]runs.Inherited {
	l := f.inherited
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.files != nil || f.dir == "" && time.Since(l.tried) < inheritedRetry {
		return l.files
	}
	l.tried = time.Now()
	file, err := f.Open(ctx, runs.InheritedFile)
	if err != nil {
		return nil
	}
	defer file.Close()
	l.files, _ = runs.ReadInherited(file) // a damaged list counts as missing
	return l.files
}

// untouched reports whether a file is inherited and has not been written since.
func untouched(inherited map[string]runs.Inherited, f runs.File) bool {
	was, known := inherited[f.Path]
	return known && was.Unchanged(f.Size, f.Modified)
}
