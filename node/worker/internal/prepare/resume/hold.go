package resume

import (
	"errors"
	"os"
	"path"
	"path/filepath"
	"syscall"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
)

// holdDir makes each rank wait at its first step, for as long as the rank's file is in it. See
// cvlab_hooks/hold.py.
const holdDir = runs.InputsFile + "-hold"

// IsHolding reports whether the start of the attempt in a run directory has yet to be accepted.
func IsHolding(dir string) bool { return fsutil.Lexists(filepath.Join(dir, holdDir)) }

// Held returns the ranks that wait in a run directory.
func Held(dir string) (ranks []string) {
	run, err := openRun(dir)
	if err != nil {
		return nil
	}
	defer run.Close()
	f, err := run.OpenFile(holdDir, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	ranks, _ = f.Readdirnames(1000) // those that could be read
	return ranks
}

// Release lets ranks continue. If all is set, later ones do not wait either.
func Release(dir string, ranks []string, all bool) error {
	run, err := openRun(dir)
	if err != nil {
		return err
	}
	defer run.Close()
	for _, rank := range ranks {
		err = errors.Join(err, run.Remove(path.Join(holdDir, rank)))
	}
	if all {
		_ = run.Remove(holdDir) // if a rank has just begun to wait, its release removes it
	}
	return err
}
