package workdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

func TestMain(m *testing.M) {
	if !powerloss.Serve() {
		m.Run()
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// attempts creates two attempt directories, each with a file that contains its number.
func attempts(t *testing.T, experiment string) (first, second string) {
	t.Helper()
	for _, n := range []string{"1", "2"} {
		must(t, os.Mkdir(filepath.Join(experiment, n), 0o755), os.WriteFile(filepath.Join(experiment, n, "n"), []byte(n), 0o644))
	}
	return filepath.Join(experiment, "1"), filepath.Join(experiment, "2")
}

// holds returns an error unless dir leads to the files of attempt n.
func holds(dir, n string) error {
	if got, err := os.ReadFile(filepath.Join(dir, "n")); string(got) != n {
		return errors.Join(fmt.Errorf("%s has attempt %q, want %s", dir, got, n), err)
	}
	return nil
}

func TestAttemptsTakeTurns(t *testing.T) {
	first, second := attempts(t, t.TempDir())
	work := Of(first)
	must(t, Occupy(first), Occupy(first), holds(work, "1"), holds(first, "1"))
	if !isDir(work) || Resolve(first) != work || Resolve(second) != second {
		t.Fatal("the running attempt is not the real directory at the shared path")
	}
	// The first attempt is released late, as after a reboot.
	must(t, Occupy(second), Release(first), holds(first, "1"), holds(work, "2"))
	must(t, Release(second), holds(work, "2"))
	if !isDir(first) || !isDir(second) {
		t.Fatal("an attempt that has ended is not a real directory")
	}
	must(t, os.RemoveAll(second))
	Prune(second)
	if _, err := os.Lstat(work); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a dangling symlink remains: %v", err)
	}
}

// The power-loss disk cannot exchange names, so this tests the steps for such file systems.
func TestPowerLossKeepsEveryAttempt(t *testing.T) {
	disk := powerloss.New(t)
	first, second := attempts(t, disk.Dir)
	disk.Settle()
	must(t, Occupy(first), Release(first), Occupy(second), Occupy(first))
	// The repair of an interrupted swap must survive a power cut too.
	must(t, atomicfile.Rename(first, first+swapSuffix), Release(first))
	disk.EachCrash(func(c powerloss.Crash) error {
		first, second := filepath.Join(c.Dir, "1"), filepath.Join(c.Dir, "2")
		return errors.Join(
			holds(Resolve(first), "1"), holds(Resolve(second), "2"),
			Occupy(second), holds(Of(second), "2"), Release(second), holds(first, "1"), holds(second, "2"),
		)
	})
}
