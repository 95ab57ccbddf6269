package resume

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/resume"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// backUp copies checkpoints from outside the run directory into it, and returns a note for each.
// cvlab has no other copy of them, and an attempt that starts over is likely to overwrite them. The
// copies end with .bak, so that none is taken for the run's best or last checkpoint.
func backUp(o hook.Request, files []resume.File) (notes []message.Message, err error) {
	dir := fmt.Sprint("backup-", o.Attempt.Number)
	for _, f := range files {
		name := filepath.Join(dir, filepath.Base(f.Path)+".bak")
		to := filepath.Join(o.Place.Real, name)
		if _, err := os.Lstat(to); err == nil { // the attempt was prepared before
			continue
		}
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return nil, fmt.Errorf("back up %s: %w", f.Path, err)
		}
		if err := fsutil.CopyFile(f.Real, to, 0o644, (*os.File).Sync); err != nil {
			return nil, fmt.Errorf("back up %s: %w", f.Path, err)
		}
		if err := os.Chtimes(to, f.Modified(), f.Modified()); err != nil { // or it would count as a new save
			return nil, fmt.Errorf("back up %s: %w", f.Path, err)
		}
		notes = append(notes, message.New("resume.backed_up", "path", f.Path, "copy", name, "experiment", o.Experiment.ID))
	}
	return notes, nil
}
