//go:build full

package code

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

func TestMain(m *testing.M) {
	if !powerloss.Serve() {
		m.Run()
	}
}

// hookIn returns the hook of a node with the data directory dir.
func hookIn(dir, boot string, source Code) *Hook {
	n := &hook.Node{BootID: boot, Dirs: layout.New(filepath.Join(dir, "runs")), Logger: slog.New(slog.DiscardHandler)}
	return New(n, source, nil, filepath.Join(dir, "code"), "")
}

func TestPowerLossAfterCodeIsUnpacked(t *testing.T) {
	disk := powerloss.New(t)
	into := filepath.Join(t.TempDir(), "run")
	must(t, hookIn(disk.Dir, "first", &shelf{}).checkOut(t.Context(), "d1", into, asIs, ""))
	disk.EachCrash(func(c powerloss.Crash) error {
		if err := hookIn(c.Dir, "second", &shelf{}).checkOut(t.Context(), "d1", into, asIs, ""); err != nil {
			return err
		}
		if text, _ := os.ReadFile(filepath.Join(into, "train.py")); string(text) != "print(1)\n" {
			return fmt.Errorf("train.py has %q", text)
		}
		return nil
	})
}

func TestVenvsLastUntilAReboot(t *testing.T) {
	dir := t.TempDir()
	venvs := []string{dir + "/code/d1/venv.0", dir + "/people/1000/venv/d1.0"}
	other := dir + "/people/1000/venv/d2.0"
	for _, venv := range append(venvs, other) { // as an earlier release has left them
		must(t, os.MkdirAll(venv, 0o700))
	}
	for _, boot := range []string{"first", "first", "second"} {
		must(t, hookIn(dir, boot, &shelf{}).unpack(t.Context(), "d1"))
		for _, venv := range venvs {
			if exists := fsutil.IsDir(venv); exists != (boot == "first") {
				t.Errorf("in the %s boot, %s exists: %t", boot, venv, exists)
			}
		}
	}
	if !fsutil.IsDir(other) {
		t.Error("the environment of other code is gone")
	}
}

// The cleanup of interrupted attempts needs the old tree until a new one has replaced it.
func TestFailedReplacementKeepsTheOldTree(t *testing.T) {
	dir := t.TempDir()
	must(t, hookIn(dir, "first", &shelf{}).unpack(t.Context(), "d1"))
	source := &shelf{}
	c := hookIn(dir, "second", source)
	tree := c.store.path("d1")
	source.during = func() { must(t, os.MkdirAll(tree+".old/in the way", 0o700)) }
	if err := c.unpack(t.Context(), "d1"); err == nil {
		t.Fatal("the rename has not failed")
	}
	if !fsutil.Exists(filepath.Join(tree, "train.py")) {
		t.Error("the old tree is gone")
	}
	source.during = nil
	must(t, c.unpack(t.Context(), "d1"))
	if source.times != 2 {
		t.Errorf("the tree was unpacked %d times in the second boot, want 2", source.times)
	}
}
