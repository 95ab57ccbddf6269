package catalog

import (
	"encoding/binary"
	"maps"
	"os"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Summary is what the catalog keeps in memory about a run.
type Summary struct {
	Run runs.Ref
	// Rev and Ended are those of the best snapshot.
	Rev   int64
	Ended bool
	// Own is the result of Catalog.Owns.
	Own bool
	// version changes with the snapshots and with the content that they retain.
	version uint64
	// packed is how many bytes the snapshots retain in the store, by plan.Grade.
	packed plan.Room
}

// buildIndex reads the runs that were here at the start. Nothing changes them meanwhile.
func (c *Catalog) buildIndex(list []runs.Ref) {
	for _, run := range list {
		all, err := c.read(run)
		if err != nil {
			c.Logger.Warn("could not read the snapshots of a run", "token", run.Token, "error", err)
		}
		if full, marked := c.origin(run); marked {
			run = full
		}
		for _, s := range all {
			run = s.Run
		}
		if run.Experiment == 0 && os.Remove(c.runDir(run)) == nil {
			continue // its snapshots were obsolete
		}
		c.changed(run, nil, all)
		if c.HasTails(run) {
			c.mu.Lock()
			c.tailed[c.tailsDir(run)] = true
			c.mu.Unlock()
		}
	}
}

// changed updates the index after the snapshots of a run were written. If after is nil, the run is
// gone.
func (c *Catalog) changed(run runs.Ref, before, after stored) {
	best := snapshot.Best(slices.Collect(maps.Values(after)), run, snapshot.Final, snapshot.Quiet, snapshot.Loose)
	sum := Summary{Run: run, Rev: best.Rev, Ended: best.Ended, Own: c.Owns(run), version: 1}
	seen := map[store.Content]bool{}
	for _, s := range after {
		sum.version += uint64(s.Rev)
		for i, grade := range plan.Grade(s, c.Classifier) {
			if e := s.Entries[i]; !e.Dropped && !seen[e.Content] {
				seen[e.Content] = true
				sum.packed[grade] += e.Content.Size
				sum.version += binary.BigEndian.Uint64(e.Content.Digest[:])
			}
		}
	}
	for _, s := range before {
		for _, e := range s.Entries {
			if !e.Dropped && !seen[e.Content] && (sum.Ended || !c.Classifier.Traits(e.Path).Appended) {
				seen[e.Content] = true
				c.garbage.Add(e.Content.Size)
			}
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	list := slices.DeleteFunc(slices.Clone(c.index[run.Experiment]), func(s Summary) bool { return s.Run == run })
	if after != nil {
		list = append(list, sum)
	}
	c.outdate(run.Experiment)
	c.index[run.Experiment] = list
	if len(list) == 0 {
		delete(c.placed, run.Experiment)
		delete(c.index, run.Experiment)
		delete(c.extra, run.Experiment)
	}
	maps.DeleteFunc(c.loaded, func(s Scope, _ *Holdings) bool { return s.Experiment == run.Experiment })
}

// Experiments returns the experiments of which the catalog knows a run, the oldest first.
func (c *Catalog) Experiments() []uint64 {
	c.indexed()
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Keys(c.index))
}

// Runs returns the known runs of an experiment. The caller must not modify the result.
func (c *Catalog) Runs(experiment uint64) []Summary {
	c.indexed()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.index[experiment]
}

// Summary returns what is known of a run, or the zero value.
func (c *Catalog) Summary(run runs.Ref) Summary {
	for _, s := range c.Runs(run.Experiment) {
		if s.Run == run {
			return s
		}
	}
	return Summary{}
}

// Version returns a number that changes with what this machine has of an experiment, or 0 if it has
// nothing.
func (c *Catalog) Version(experiment uint64) (version uint64) {
	for _, s := range c.Runs(experiment) {
		version += s.version + uint64(len(c.damageKeys(experiment)))
	}
	return version
}

// SetExtra records the Extra of an experiment's newest plan. Only a plan knows what others have.
func (c *Catalog) SetExtra(experiment uint64, bytes plan.Room) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.extra[experiment] = bytes
}

// Packed estimates how many bytes of each tier an experiment has in the store.
func (c *Catalog) Packed(experiment uint64) (bytes plan.Room) {
	for _, s := range c.Runs(experiment) {
		bytes[plan.Essential] += s.packed[plan.Essential]
		for grade := range plan.Essential {
			if s.packed[grade] > 0 {
				tier := c.Status(s.Run).Tier(grade)
				bytes[tier] = max(bytes[tier], s.packed[grade]) // attempts share most of their content
			}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for tier, extra := range c.extra[experiment] {
		extra = min(extra, bytes[tier])
		bytes[tier] -= extra
		bytes[plan.Extra] += extra
	}
	return bytes
}
