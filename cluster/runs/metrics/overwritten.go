package metrics

import (
	"math"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
)

// This file notices when a training replaces the values of an earlier one. Nothing in the files
// shows that afterwards, so it is recorded when it happens.

// Overwritten reports whether a file was seen to lose curves that the attempt had written to it.
func (r *Run) Overwritten(file string) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.timeline.overwritten[file]
}

func (r *Run) noteOverwritten(file string) {
	if r.Overwritten(file) {
		return
	}
	r.mu.Lock()
	r.timeline.overwritten[file] = true
	r.mu.Unlock()
	r.record(timelineEntry{File: file, Overwritten: true})
}

// compareLog checks that a log in place of the output still begins with the bytes that old has
// read.
func (r *Run) compareLog(old *source, f *runs.Reader) {
	log := r.selection.Output
	hasCurves := len(old.Passes) > 0 && old.Passes[0].Advances > 0
	isUnchanged := old.Size == f.Size && old.Mtime == f.Modified.UnixNano()
	if isUnchanged || !hasCurves || log.File == runs.Output || log.To != NoEnd {
		return
	}
	head, _, err := probe(f, old.Offset)
	if f.Size < old.Offset || (err == nil && head != old.Head) {
		r.noteOverwritten(log.File)
	}
}

// compareVersions checks that a metrics file still begins with the same values. Its bytes may
// differ, because many programs write their whole history again after each epoch.
func (r *Run) compareVersions(old, s *source) {
	if old.longest != nil {
		old = old.longest
	}
	if s.Rows < old.Rows { // it may be in the middle of such a write
		s.longest = old
	}
	var compared, changed int
	var isCurve bool // rather than a list of scores by class
	for _, was := range old.Keys {
		if was.N < 2 || was.Unsorted || fitnessOf(was.Name) < fitScore {
			continue
		}
		i := slices.IndexFunc(s.Keys, func(k key) bool { return k.Name == was.Name && k.All.From == was.All.From })
		if i < 0 {
			continue
		}
		compared++
		isCurve = isCurve || was.Counter == "" || IsTrainingLoss(was.Name)
		if was.Head.differs(s.Keys[i].Head) {
			changed++
		}
	}
	// A few columns may be recomputed, such as a smoothed loss.
	if old.drawn() && isCurve && 2*changed >= compared {
		r.noteOverwritten(s.File)
	}
}

// differs reports whether two series differ by more than a rounding to four decimals.
func (h head) differs(o head) bool {
	for i := range min(len(h), len(o)) {
		if a, b := float64(h[i]), float64(o[i]); math.Abs(a-b) > 6e-5*max(1, math.Abs(a)) {
			return true
		}
	}
	return false
}
