package capture

import (
	"io/fs"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// maxRestored is how many restored files are remembered.
const maxRestored = 1 << 16

// restored remembers the content of the large files that this machine has just restored, so that
// the attempt that inherits them need not hash them again.
type restored struct {
	mu      sync.Mutex
	content map[uint64]store.Content // by Stamp.HashAnyName, because the worker still moves them
}

// Restored records the verified content of a file that a new attempt may inherit.
func (r *restored) Restored(info fs.FileInfo, content store.Content) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.content == nil || len(r.content) == maxRestored {
		r.content = map[uint64]store.Content{}
	}
	r.content[rundir.StampOf(info).HashAnyName()] = content
}

// recognize tells a reader the content of the restored files that have not changed since before the
// job's start. With stored, it considers only content that is in the store.
func (r *restored) recognize(to *reader, t *rundir.Tree, start time.Time, stored bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range t.Files {
		if f.Stamp.Size() < plan.LargeFile || !f.Stamp.Changed().Before(start) {
			continue
		}
		content, ok := r.content[f.Stamp.HashAnyName()]
		if ok && t.Inputs.Inherited(f.Path, content.Size, f.Modified()) && (!stored || to.store.Has(content, to.pins)) {
			to.known[f.Hash] = content
		}
	}
}

// prepared returns when the directory of a running job was ready: its manifest is written last.
func prepared(t *rundir.Tree) time.Time {
	manifest, _ := t.File(runs.InputsFile)
	return manifest.Stamp.Changed()
}
