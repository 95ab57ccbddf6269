package fsm

import "path"

// maxWorkDir is the longest path that Linux accepts.
const maxWorkDir = 4096

// noteWorkDir records where the part that c starts sees its run directory. The first Start of an
// experiment sets the path for all attempts and ranks.
func (c *Start) noteWorkDir(e *Experiment, a *Attempt) {
	if e.WorkDir == "" && a.Rank(c.Node) == 0 && path.IsAbs(c.WorkDir) && len(c.WorkDir) <= maxWorkDir {
		e.WorkDir = c.WorkDir
	}
	if a.Displaced.IsZero() {
		a.Displaced = c.Displaced
	}
}
