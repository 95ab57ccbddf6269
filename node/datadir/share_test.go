//go:build full

package datadir

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// before creates a data directory as earlier versions left it, protected only by its own mode.
func before(t *testing.T, mode fs.FileMode) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "cvlab")
	for name, mode := range map[string]fs.FileMode{
		"token": 0o600, "identity.key": 0o600, "node.json": 0o644, "raft/raft.db": 0o600, "attempts/1-2/log": 0o644,
		"runs/17/1/config.yaml": 0o644, "runs/17/1/checkpoints/last.pt": 0o644, "archive/runs/17": 0o644,
		"data/cifar/batch": 0o644, "data/private/picture": 0o600,
	} {
		at := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(at), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(at, []byte("x"), mode); err != nil {
			t.Fatal(err)
		}
	}
	elsewhere := t.TempDir()
	if err := os.Chmod(elsewhere, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(elsewhere, filepath.Join(dir, "metrics")); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(dir, mode); err != nil {
		t.Fatal(err)
	}
	return dir
}

func modes(t *testing.T, dir string) string {
	t.Helper()
	info, err := os.Stat(dir)
	if err != nil {
		t.Fatal(err)
	}
	said := fmt.Sprintf("%04o .", info.Mode().Perm())
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if info, err = os.Stat(filepath.Join(dir, e.Name())); err != nil {
			t.Fatal(err)
		}
		said += fmt.Sprintf("\n%04o %s", info.Mode().Perm(), e.Name())
	}
	return said
}

// Accounts that had no access can reach the datasets and nothing else. Accounts that had access
// retain it. A second start changes nothing.
func TestOnlyDataSetsAreOpened(t *testing.T) {
	for _, c := range []struct {
		name string
		mode fs.FileMode
		want string
	}{
		{"as a node makes it", 0o700, "0711 .\n0700 archive\n0700 attempts\n0755 data\n0600 identity.key\n0755 metrics\n0600 node.json\n0700 raft\n0700 runs\n0600 token"},
		{"open to a group", 0o750, "0751 .\n0750 archive\n0750 attempts\n0755 data\n0600 identity.key\n0755 metrics\n0640 node.json\n0750 raft\n0750 runs\n0600 token"},
		{"open to all", 0o755, "0755 .\n0755 archive\n0755 attempts\n0755 data\n0600 identity.key\n0755 metrics\n0644 node.json\n0755 raft\n0755 runs\n0600 token"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := before(t, c.mode)
			for range 2 {
				if err := Share(dir); err != nil {
					t.Fatal(err)
				}
				if diff := cmp.Diff(c.want, modes(t, dir)); diff != "" {
					t.Errorf("modes (-want +got):\n%s", diff)
				}
			}
		})
	}
}

// The same check, made from another local account. The symlink points to a location that the
// account could reach anyway.
func TestAnotherAccountReadsOnlyDataSets(t *testing.T) {
	needs.Root(t)
	dir := before(t, 0o700)
	// The test's directory is private too.
	if err := os.Chmod(filepath.Dir(filepath.Dir(dir)), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := Share(dir); err != nil {
		t.Fatal(err)
	}
	var all []string
	if err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		all = append(all, path)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	look := exec.Command("sh", append([]string{"-c", `for f; do if [ -r "$f" ]; then echo "${f#$0/}"; fi; done`, dir}, all...)...)
	look.Dir = "/"
	look.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	out, err := look.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if diff := cmp.Diff("data\ndata/cifar\ndata/cifar/batch\ndata/private\nmetrics", strings.TrimSpace(string(out))); diff != "" {
		t.Errorf("readable for others (-want +got):\n%s", diff)
	}
}

// Datasets are world-readable even if the node was started with a restrictive umask.
func TestDataSetsAreReadableWhateverTheUmask(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	if err := makeShared(dir); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("sh", "-c", `umask 077; mkdir "$0/set" && echo x >"$0/set/file" && stat -c %a "$0" "$0/set" "$0/set/file"`, dir).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if got := strings.Fields(string(out)); strings.Join(got, " ") != "755 755 644" {
		t.Errorf("modes %v", got)
	}
}
