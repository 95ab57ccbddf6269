package runfiles

import (
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// BestRuns caches the best run of each project, because finding them visits all experiments. The
// zero value is ready for concurrent use.
type BestRuns struct {
	mu      sync.Mutex
	index   uint64
	found   time.Time
	byScope map[fsm.Scope]uint64
}

// Important reports whether an experiment has the keep tag or is the best of its project.
func (b *BestRuns) Important(v fsm.View, id uint64) bool {
	e := v.Experiment(id)
	if e == nil || slices.Contains(e.Tags, fsm.KeepTag) {
		return e != nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.byScope == nil || (b.index != v.Index() && time.Since(b.found) > 5*time.Second) {
		b.index = v.Index()
		b.found = time.Now()
		b.byScope = map[fsm.Scope]uint64{}
	}
	for _, scope := range []fsm.Scope{{Project: e.Project}, v.ScopeOf(e)} {
		if _, known := b.byScope[scope]; !known {
			b.byScope[scope] = v.BestRun(scope)
		}
		if b.byScope[scope] == id {
			return true
		}
	}
	return false
}
