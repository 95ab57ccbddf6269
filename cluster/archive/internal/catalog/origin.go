package catalog

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// Own records that a run's directory is on this disk.
func (c *Catalog) Own(run runs.Ref) error {
	defer c.lock(run.Experiment)()
	if _, marked := c.origin(run); marked {
		return nil
	}
	err := c.WriteNote(run, originFile, run)
	for _, other := range c.Runs(run.Experiment) {
		// After a restore from a backup, a new run may take the directory of a forgotten one.
		if other.Run.Attempt == run.Attempt && other.Run.Token != run.Token {
			err = errors.Join(err, os.RemoveAll(filepath.Join(c.runDir(other.Run), originFile)))
		}
	}
	all, rerr := c.read(run)
	if err = errors.Join(err, rerr); err != nil {
		return fmt.Errorf("record the origin of a run: %w", err)
	}
	c.changed(run, all, all)
	return nil
}

// Owns reports whether a run was started on this disk.
func (c *Catalog) Owns(run runs.Ref) bool {
	if run.Node == c.Self {
		return true
	}
	_, marked := c.origin(run)
	return marked
}

func (c *Catalog) origin(key runs.Ref) (run runs.Ref, marked bool) {
	marked = c.ReadNote(key, originFile, &run)
	return run, marked
}

// WriteNote stores a small value beside the snapshots of a run.
func (c *Catalog) WriteNote(run runs.Ref, name string, value any) error {
	data, err := json.Marshal(value)
	if err = errors.Join(err, os.MkdirAll(c.runDir(run), 0o700)); err != nil {
		return err
	}
	return atomicfile.WriteCached(filepath.Join(c.runDir(run), name), data, 0o600)
}

// ReadNote reads what WriteNote has stored, and reports whether it could.
func (c *Catalog) ReadNote(run runs.Ref, name string, value any) bool {
	data, err := os.ReadFile(filepath.Join(c.runDir(run), name))
	return err == nil && json.Unmarshal(data, value) == nil
}
