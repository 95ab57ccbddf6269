package upgrade

import (
	"os"
	"path/filepath"
	"testing"
)

func TestVersionOutputIsLimited(t *testing.T) {
	file := filepath.Join(t.TempDir(), "verbose")
	if err := os.WriteFile(file, []byte("#!/bin/sh\nhead -c 1000000 /dev/zero\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	if out, err := askVersion(t.Context(), file); err == nil || len(out) > tryOutput {
		t.Errorf("read %d bytes with error %v, want an error within %d bytes", len(out), err, tryOutput)
	}
}
