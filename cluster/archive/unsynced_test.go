//go:build full

package archive

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// The power-loss disk does not preserve times, so this test writes what a power cut leaves.
func TestSpoiledInputsAreNotInherited(t *testing.T) {
	t.Parallel()
	const state = "epoch 7"
	saved := fsm.CodeTime().Add(time.Hour)
	for name, c := range map[string]struct {
		left                     string // of the inherited file
		manifest, earlier, quiet bool   // what is known after the reboot
	}{
		"intact":                       {left: state, manifest: true, earlier: true},
		"shorter than in the manifest": {left: state[:3], manifest: true},
		"shorter than when quiet":      {left: state[:3], quiet: true},
		"empty":                        {earlier: true},
		"zeros":                        {left: strings.Repeat("\x00", len(state)), earlier: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := &machine{id: "a", dir: t.TempDir(), run: runs.Ref{Token: fsm.Token{RecoveryEpoch: 1, Index: 7}, Experiment: 3, Attempt: 1, Node: "a"}}
			o := m.options()
			o.Job = func(string) Job { return Job{State: JobLost} }
			m.Archive = openArchive(t, o)
			write := func(name, text string, at time.Time) {
				m.write(t, name, text)
				must(t, os.Chtimes(m.path(name), at, at))
			}
			write("progress", state, saved)
			first, err := m.service.Archiver.Finalize(t.Context(), m.run)
			must(t, err)
			if !c.earlier {
				must(t, m.catalog.Remove(m.run))
			}

			m.run.Attempt++
			m.run.Token.Index++
			if c.quiet {
				must(t, m.catalog.Put(&snapshot.Snapshot{Run: m.run, Rev: 1, At: time.Now(), Entries: first.Entries}))
			}
			var manifest strings.Builder
			if c.manifest {
				in := runs.Inputs{Files: map[string]runs.Input{
					"progress":      {Origin: runs.FromAttempt, Size: int64(len(state)), Modified: saved},
					"code/train.sh": {Origin: runs.FromSubmission, Size: 10, Modified: fsm.CodeTime()},
				}}
				must(t, in.Write(&manifest))
			}
			write("progress", c.left, saved)
			write("code/train.sh", "", fsm.CodeTime())
			m.write(t, runs.InputsFile, manifest.String())

			into := t.TempDir()
			res, err := m.Restore(t.Context(), m.run, into, nil)
			must(t, err)
			got, err := os.ReadFile(filepath.Join(into, "progress"))
			if (err == nil && string(got) != state) || slices.Contains(res.HeldBack, "progress") == (c.left == state) {
				t.Errorf("restored %q: %+v", got, res)
			}
			if _, err := os.Stat(filepath.Join(into, "code/train.sh")); !errors.Is(err, os.ErrNotExist) || len(res.Deleted) > 0 {
				t.Errorf("the emptied code passes for the job's change: %v, %+v", err, res)
			}
		})
	}
}

func TestTailsFromBeforeTheBootAreSentAgain(t *testing.T) {
	t.Parallel()
	m, err := machineIn(t.TempDir())
	must(t, err)
	defer m.Close()
	for _, name := range []string{"old.log", "new.log"} {
		must(t, m.catalog.AppendTail(m.run, name, 0, []byte("epoch 1\n")))
	}
	old, err := m.catalog.OpenTail(m.run, "old.log")
	must(t, err)
	defer old.Close()
	must(t, os.Chtimes(old.File.Name(), time.Unix(1, 0), time.Unix(1, 0)))
	if marks, err := m.catalog.TailMarks(m.run); err != nil || len(marks) != 1 || marks["new.log"].Size == 0 {
		t.Errorf("got %v, %v", marks, err)
	}
}
