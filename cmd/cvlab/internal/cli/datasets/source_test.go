//go:build unix

package datasets

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
)

func TestLocate(t *testing.T) {
	home, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{"disk/code/내 사진", "disk/pets", "pets"} {
		if err := os.MkdirAll(filepath.Join(home, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("disk/code", filepath.Join(home, "code")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(home, "pets.tar"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HOME", home)
	t.Chdir(filepath.Join(home, "code"))
	onNode := func() (string, error) { return "gpu1", nil }
	onLaptop := func() (string, error) { return "", cli.ErrNoLocalNode }

	for _, c := range []struct {
		dir, node string
		local     func() (string, error)
		want      string // MACHINE:PATH, or a part of the error
	}{
		{"내 사진/", "", onNode, "gpu1:" + home + "/code/내 사진"},
		{".", "gpu1", onNode, "gpu1:" + home + "/code"},
		{"../pets", "", onNode, "gpu1:" + home + "/disk/pets"},
		{"~/pets", "", onNode, "gpu1:" + home + "/pets"},
		{"/mnt/pets", "gpu2", onLaptop, "gpu2:/mnt/pets"},
		{"~/pets", "gpu2", onNode, "absolute path that it has on gpu2"},
		{"pets", "gpu2", onLaptop, "absolute path that it has on gpu2"},
		{"~/pets", "", onLaptop, "--machine MACHINE"},
		{"missing", "", onNode, "does not exist on this machine (gpu1)"},
		{"~/pets.tar", "", onNode, "unpack it first"},
		{"", "", onNode, "DIR is empty"},
	} {
		machine, path, err := locate(c.dir, c.node, c.local)
		if got := machine + ":" + path; got != c.want && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("locate(%q, %q) = %q, %v; want %q", c.dir, c.node, got, err, c.want)
		}
	}
}
