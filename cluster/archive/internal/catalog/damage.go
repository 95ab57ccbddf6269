package catalog

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// scrubFile holds the scrubState. It is not synced, because damage can be found again.
const scrubFile = "scrub"

// scrubState is what is known about the condition of the files in run directories.
type scrubState struct {
	// Next is the experiment with which the scrub continues.
	Next uint64 `json:"next"`
	// Damaged has the damageKey of each damaged file, by experiment.
	Damaged map[uint64]map[uint64]bool `json:"damaged,omitempty"`
}

// damageKey identifies one state of a file, and the content that it should have.
func damageKey(stamp rundir.Stamp, content store.Content) uint64 {
	return stamp.Hash() ^ binary.BigEndian.Uint64(content.Digest[:])
}

func (c *Catalog) loadScrub() {
	c.scrub.Damaged = map[uint64]map[uint64]bool{}
	if data, err := os.ReadFile(filepath.Join(c.Dir, scrubFile)); err == nil {
		_ = json.Unmarshal(data, &c.scrub) // otherwise the scrub starts over
	}
}

func (c *Catalog) saveScrub() {
	c.mu.Lock()
	data, _ := json.Marshal(c.scrub) // it has only numbers
	c.mu.Unlock()
	if err := atomicfile.WriteCached(filepath.Join(c.Dir, scrubFile), data, 0o600); err != nil {
		c.Logger.Debug("could not save the progress of the scrub", "error", err)
	}
}

func (c *Catalog) isDamaged(p place, stamp rundir.Stamp) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.scrub.Damaged[p.of.Run.Experiment][damageKey(stamp, p.entry.Content)]
}

// setDamaged records the condition of a file, and reports whether that is news.
func (c *Catalog) setDamaged(experiment, key uint64, damaged bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	keys := c.scrub.Damaged[experiment]
	switch {
	case keys[key] == damaged:
		return false
	case keys == nil:
		c.scrub.Damaged[experiment] = map[uint64]bool{key: true}
	case damaged:
		keys[key] = true
	case len(keys) == 1:
		delete(c.scrub.Damaged, experiment)
	default:
		delete(keys, key)
	}
	if c.index[experiment] != nil {
		c.outdate(experiment)
	}
	return true
}

// Damage is a file in a run directory that was found to differ from its entry.
type Damage struct {
	Run   runs.Ref
	Entry store.Entry
	Stamp rundir.Stamp
	// Repairable is set if the run has ended, and nobody has touched the file since it was hashed.
	Repairable bool
}

// Damaged returns the damaged files of a run.
func (h *Holdings) Damaged(ctx context.Context, run runs.Ref) (found []Damage) {
	c := h.catalog
	if len(c.damageKeys(run.Experiment)) == 0 {
		return nil
	}
	t, err := c.Files.Walk(ctx, run)
	if err != nil {
		return nil
	}
	for _, s := range h.stored[run] {
		for _, e := range s.Entries {
			if f, ok := t.File(e.Path); ok && c.isDamaged(place{of: s, entry: &e}, f.Stamp) {
				// The entry of a truncated output describes only a part of its file.
				untouched := f.Stamp.Matches(e.Stamp) && f.Stamp.Size() == e.Content.Size
				found = append(found, Damage{run, e, f.Stamp, s.Checked() && untouched})
			}
		}
	}
	return found
}

func (c *Catalog) damageKeys(experiment uint64) map[uint64]bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.scrub.Damaged[experiment])
}

// Damaged returns all damaged files, and forgets those that were since replaced or deleted.
func (c *Catalog) Damaged(ctx context.Context) (found []Damage) {
	c.mu.Lock()
	experiments := slices.Sorted(maps.Keys(c.scrub.Damaged))
	c.mu.Unlock()
	for _, experiment := range experiments {
		gone := c.damageKeys(experiment)
		h, err := c.Load(Scope{Experiment: experiment})
		if err != nil {
			continue
		}
		for _, run := range h.Own {
			for _, d := range h.Damaged(ctx, run) {
				delete(gone, damageKey(d.Stamp, d.Entry.Content))
				found = append(found, d)
			}
		}
		if ctx.Err() != nil {
			return nil
		}
		for key := range gone {
			c.setDamaged(experiment, key, false)
		}
	}
	return found
}
