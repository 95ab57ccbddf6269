//go:build full

package layout

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

// If a start was interrupted after the directory was handed over, the next start uses a new
// directory. Root never writes where the user could have placed a symlink.
func TestRootWritesNothingIntoWhatIsGivenAway(t *testing.T) {
	needs.Root(t)
	data, err := os.MkdirTemp("", "cvlab")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(data) })
	must(t, os.Chmod(data, 0o711))
	must(t, os.MkdirAll(filepath.Join(data, "runs/3/1"), 0o755)) // as older versions left it
	w := &Layout{runs: filepath.Join(data, "runs")}
	user := &account.Account{UID: 2_100_000_001, GID: 2_100_000_001}
	var dirs []os.FileInfo
	for range 2 {
		dir, err := w.MakeRunDir(&fsm.Attempt{Experiment: 7, Number: 2}, user)
		must(t, err)
		if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
			t.Fatalf("it begins with %v, %v", entries, err)
		}
		must(t, os.WriteFile(filepath.Join(dir, "config.yaml"), []byte("lr: 1\n"), 0o644))
		must(t, HandOver(dir, user))
		for _, name := range []string{"", "checkpoints", "config.yaml"} {
			if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Sys().(*syscall.Stat_t).Uid != user.UID {
				t.Errorf("%q is not given away: %v, %v", name, info, err)
			}
		}
		info, err := os.Stat(dir)
		must(t, err)
		dirs = append(dirs, info)
	}
	if os.SameFile(dirs[0], dirs[1]) {
		t.Error("both began in one directory")
	}
	for name, want := range map[string]os.FileMode{"runs": 0o711, "runs/7": 0o711, "runs/7/2": 0o700, "runs/3": 0o700} {
		if info, err := os.Stat(filepath.Join(data, name)); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: %v, %v, want %s", name, info, err, want)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
