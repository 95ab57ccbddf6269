package layout

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/workdir"
)

// StateDir returns the directory for the state of one hook of an attempt. It lies beside the run
// directory, so nothing in it is a result.
func (l *Layout) StateDir(experiment uint64, attempt int, hook string) string {
	return filepath.Join(workdir.State(l.RunDir(experiment, attempt)), hook)
}

// MakeStateDir creates a directory that StateDir has returned, private to the node. A user can
// reach it after HandOver.
func MakeStateDir(dir string) error {
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.Chmod(filepath.Dir(dir), Passable)); err != nil {
		return fmt.Errorf("create the attempt's state directory: %w", err)
	}
	return nil
}

// The names of notes. Earlier releases kept them in the run directory, and wrote no manifest.
const (
	ResumeNote    = "resume.json"
	GangNote      = "gang.json"
	DisplacedNote = ".cvlab-displaced.json"
)

const notesDir = "notes"

// WriteNote stores v as JSON, for a restarted daemon that finds the attempt already prepared.
func (l *Layout) WriteNote(experiment uint64, attempt int, name string, v any) error {
	dir := l.StateDir(experiment, attempt, notesDir)
	data, err := json.Marshal(v)
	if err == nil {
		err = MakeStateDir(dir)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, name), data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

// ReadNote reads what WriteNote has stored, and reports whether it succeeded.
func (l *Layout) ReadNote(experiment uint64, attempt int, name string, v any) bool {
	data, err := readSmall(filepath.Join(l.StateDir(experiment, attempt, notesDir), name))
	if dir := l.RunDir(experiment, attempt); err != nil && !HasManifest(dir) {
		data, err = readSmall(filepath.Join(dir, name))
	}
	return err == nil && json.Unmarshal(data, v) == nil
}

// HasManifest reports whether a run directory has a list of its inputs.
func HasManifest(dir string) bool {
	return fsutil.Lexists(filepath.Join(dir, runs.InputsFile))
}

// readSmall reads a file that the node wrote in a run directory and that the user may have changed
// since.
func readSmall(name string) ([]byte, error) {
	return fsutil.ReadHead(name, unix.O_NOFOLLOW, 64<<10)
}
