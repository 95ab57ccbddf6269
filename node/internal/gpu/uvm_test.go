//go:build full

package gpu

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLoadUVM(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	files := []string{dir, filepath.Join(dir, "device")}
	if err := loadUVM(t.Context(), files); err == nil || !strings.Contains(err.Error(), "nvidia-modprobe") {
		t.Errorf("without the program: got %v", err)
	}
	script := "#!/bin/sh\necho \"$*\" >>\"${0%/*}/device\"\n"
	if err := os.WriteFile(filepath.Join(dir, "nvidia-modprobe"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := loadUVM(t.Context(), files); err != nil {
			t.Fatal(err)
		}
	}
	if calls, _ := os.ReadFile(files[1]); string(calls) != "-u -c 0\n" {
		t.Errorf("got the calls %q, want one", calls)
	}
}
