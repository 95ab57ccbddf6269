//go:build full

package upgrade

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/ui/api"
)

func TestMain(m *testing.M) {
	if !powerloss.Serve() {
		os.Exit(leaks.Verify(m.Run()))
	}
}

// begun sets up a machine whose binary "old" is to be replaced by "new", and whose systemctl is a
// script.
func begun(t *testing.T, systemctl string) (dir string, r replacement) {
	t.Helper()
	dir = t.TempDir()
	sum := sha256.Sum256([]byte("new"))
	r = replacement{SHA256: hex.EncodeToString(sum[:]), Version: "v2", File: filepath.Join(dir, "cvlab"), PID: os.Getpid(), State: api.UpgradeBegun}
	for name, text := range map[string]string{"cvlab": "old", "runs": "old", "programs/" + r.SHA256: "new", "bin/systemctl": "#!/bin/sh\n" + systemctl + "\n"} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", filepath.Join(dir, "bin")+":"+os.Getenv("PATH"))
	if err := r.write(dir); err != nil {
		t.Fatal(err)
	}
	return dir, r
}

// If an upgrade fails before the node has stopped, the machine keeps its binary and reports the
// reason.
func TestAnUpgradeThatCannotBeginLeavesTheOldProgram(t *testing.T) {
	for _, c := range []struct {
		name, systemctl, want string
		before                func(t *testing.T, program string)
	}{
		{"systemd refuses", "echo no bus >&2; exit 1", "no bus", func(*testing.T, string) {}},
		{"it was replaced by hand before, and systemd refuses", "echo no bus >&2; exit 1", "no bus", func(t *testing.T, program string) {
			file := filepath.Join(program, "../../cvlab")
			if err := errors.Join(os.WriteFile(file, []byte("new"), 0o755), os.WriteFile(file+".old", []byte("much older"), 0o755)); err != nil {
				t.Fatal(err)
			}
		}},
		{"the new program is gone", "exit 0", "could not install the binary", func(t *testing.T, program string) {
			if err := os.Remove(program); err != nil {
				t.Fatal(err)
			}
		}},
		{"the new program was damaged", "exit 0", "corrupted in transit", func(t *testing.T, program string) {
			if err := os.WriteFile(program, []byte("nex"), 0o700); err != nil {
				t.Fatal(err)
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir, r := begun(t, c.systemctl)
			c.before(t, filepath.Join(dir, "programs", r.SHA256))
			if err := guardUpgrade(t.Context(), dir, filepath.Join(dir, "runs"), time.Minute, fixture.Quiet()); err != nil {
				t.Fatal(err)
			}
			if text, err := os.ReadFile(r.File); err != nil || string(text) != "old" {
				t.Errorf("the machine has the program %q now (%v)", text, err)
			}
			u, err := lastUpgrade(dir, "the old one's")
			if err != nil || u.State != api.UpgradePutBack || !strings.Contains(u.Reason, c.want) {
				t.Errorf("people are told %+v (%v), want %q", u, err, c.want)
			}
			if _, err := os.Stat(r.File + ".new"); err == nil {
				t.Error("something was left beside the program")
			}
			if err := guardUpgrade(t.Context(), dir, filepath.Join(dir, "runs"), time.Minute, fixture.Quiet()); err == nil {
				t.Error("it can be done a second time")
			}
		})
	}
}

// After a power loss during an upgrade, the outcome is determined from the binary that the machine
// then runs.
func TestAnUpgradeIsJudgedAfterAPowerCut(t *testing.T) {
	dir, r := begun(t, "exit 0")
	state := func(runs string) string {
		t.Helper()
		u, err := lastUpgrade(dir, runs)
		if err != nil {
			t.Fatal(err)
		}
		return u.State
	}
	guard, err := lockUpgrade(dir)
	if err != nil || guard == nil {
		t.Fatalf("lock: %v, %v", guard, err)
	}
	if got := state(r.SHA256); got != api.UpgradeBegun {
		t.Errorf("while its guard lives it is %s", got)
	}
	guard.Close()
	if got := state(r.SHA256); got != api.UpgradeDone {
		t.Errorf("with the new program it is %s", got)
	}
	if got := state("the old one's"); got != api.UpgradeFailed {
		t.Errorf("with the old program it is %s", got)
	}
}

// At every point of an upgrade and its rollback, the machine has a complete binary.
func TestPowerLossWhileTheProgramIsReplaced(t *testing.T) {
	disk := powerloss.New(t)
	g := guard{dataDir: disk.Dir, before: filepath.Join(disk.Dir, "running"),
		replacement: replacement{SHA256: fixture.Digest("new"), File: filepath.Join(disk.Dir, "bin", "cvlab"), State: api.UpgradeBegun}}
	fixture.WriteFiles(t, disk.Dir, map[string]string{"bin/cvlab": "old", "running": "old", "programs/" + g.SHA256: "new"})
	disk.Settle()
	fixture.Must(t, g.write(disk.Dir))
	disk.WantDurable("upgrade.json")
	for _, step := range []func() error{g.putInPlace, g.putBack} {
		fixture.Must(t, step())
		disk.WantDurable("bin/cvlab")
	}
	disk.EachCrash(func(c powerloss.Crash) error {
		if text, err := os.ReadFile(filepath.Join(c.Dir, "bin", "cvlab")); string(text) != "old" && string(text) != "new" {
			return fmt.Errorf("the program is %q (error: %v)", text, err)
		}
		return nil
	})
}

// A binary that keeps exiting is rolled back without waiting for the timeout, with the node's own
// error, and the backup of the previous upgrade survives.
func TestABinaryThatKeepsExitingIsRolledBack(t *testing.T) {
	dir, r := begun(t, `[ "$1" = show ] || exit 0; echo >>"$0.calls"; echo NRestarts=$(wc -l <"$0.calls")`)
	fixture.Must(t, errors.Join(
		os.WriteFile(filepath.Join(dir, "bin", "journalctl"), []byte("#!/bin/sh\necho 'cvlab: unknown flag'\n"), 0o755),
		os.WriteFile(r.File+".old", []byte("much older"), 0o755)))
	fixture.Must(t, guardUpgrade(t.Context(), dir, filepath.Join(dir, "runs"), time.Hour, fixture.Quiet()))
	if u, err := lastUpgrade(dir, ""); err != nil || !strings.Contains(u.Reason, "exits right after it starts: unknown flag") {
		t.Errorf("the outcome is %+v (%v), want the node's error", u, err)
	}
	for name, want := range map[string]string{r.File: "old", r.File + ".old": "much older", r.File + ".older": ""} {
		if got, _ := os.ReadFile(name); string(got) != want {
			t.Errorf("%s contains %q, want %q", filepath.Base(name), got, want)
		}
	}
}
