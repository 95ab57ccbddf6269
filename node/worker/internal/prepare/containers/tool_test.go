//go:build full

package containers

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// A leftover of an interrupted copy is replaced. If it is a link, its target is left alone.
func TestCopyProgramReplacesOnlyItsLeftover(t *testing.T) {
	dir := t.TempDir()
	from := filepath.Join(dir, "from")
	to := filepath.Join(dir, "to")
	other := filepath.Join(dir, "other")
	err := errors.Join(os.WriteFile(from, []byte("new"), 0o600), os.WriteFile(to, []byte("old"), 0o600),
		os.WriteFile(other, []byte("other"), 0o600), os.Symlink(other, to+".new"))
	if err != nil {
		t.Fatal(err)
	}
	if err := copyProgram(from, to); err != nil {
		t.Fatal(err)
	}
	if err := copyProgram(filepath.Join(dir, "missing"), to); err == nil {
		t.Error("copying a missing program succeeded")
	}
	for name, want := range map[string]string{from: "new", to: "new", other: "other"} {
		if got, err := os.ReadFile(name); err != nil || string(got) != want {
			t.Errorf("%s has %q, %v; want %q", name, got, err, want)
		}
	}
}
