package stall

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

// recordsIn is a Runner that keeps the records of every attempt in one directory.
type recordsIn struct {
	Runner
	dir string
}

func (r recordsIn) LogPath(string) string { return filepath.Join(r.dir, "log") }

func TestOnlyEarlyStacksAreRemovedAndOnlyAfterRecovery(t *testing.T) {
	dir := t.TempDir()
	a := &fsm.Attempt{GPUs: []string{"a", "b"}}
	w := New(Options{Runner: recordsIn{dir: dir}, Logger: slog.New(slog.DiscardHandler)})
	for _, name := range []string{earlyStacksFile, stacksFile} {
		if err := w.machine.store(a.Token, name, "stacks"); err != nil {
			t.Fatal(err)
		}
	}
	r := record{EarlyFor: historySamples}
	for samples := range historySamples {
		if _, err := os.Stat(filepath.Join(dir, earlyStacksFile)); err != nil {
			t.Fatalf("after %d samples with progress: %v", samples, err)
		}
		w.keepEarlyStacks(t.Context(), a, policy{floor: DefaultFloor}, &r, true)
	}
	if _, err := os.Stat(filepath.Join(dir, earlyStacksFile)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the early stacks of a run that has recovered: %v", err)
	}
	if _, err := os.Stat(filepath.Join(dir, stacksFile)); err != nil {
		t.Errorf("the stacks of a reported stall: %v", err)
	}
}
