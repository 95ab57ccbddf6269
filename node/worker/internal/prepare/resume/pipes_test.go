//go:build full

package resume

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
)

// The user controls the files that are cleaned up after a run. Replacing one with a pipe must not
// prevent the run from ending and releasing its GPU.
func TestCleaningUpWaitsForNoPipe(t *testing.T) {
	dir := t.TempDir()
	for pipe, clean := range map[string]func() error{
		dir + "/2": func() error { _, err := openRun(dir + "/2"); return err },
		filepath.Join(dir, runs.InputsFile): func() error {
			run, err := openRun(dir)
			must(t, err)
			run.readInputs(runs.InputsFile, runs.ReadInputs)
			return run.Close()
		},
	} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(pipe), 0o700), syscall.Mkfifo(pipe, 0o600)); err != nil {
			t.Fatal(err)
		}
		release := time.AfterFunc(10*time.Second, func() { _ = os.WriteFile(pipe, nil, 0) })
		if err := clean(); !release.Stop() {
			t.Errorf("waited for %s: %v", pipe, err)
		}
	}
}
