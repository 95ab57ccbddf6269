//go:build full

package upgrade

import (
	"os"
	"path/filepath"
	"strings"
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

func TestPackagesAndTruncatedBinariesAreNamed(t *testing.T) {
	whole, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		content []byte
		want    string
	}{
		{[]byte("!<arch>\ndebian-binary   "), "is a package"},
		{[]byte("\xed\xab\xee\xdb\x03\x00"), "is a package"},
		{whole[:40], "incomplete"},
		{whole[:len(whole)/2], "incomplete"},
		{whole[:len(whole)-1], "incomplete"},
	} {
		file := filepath.Join(t.TempDir(), "cvlab")
		if err := os.WriteFile(file, c.content, 0o700); err != nil {
			t.Fatal(err)
		}
		if _, err := tryProgram(t.Context(), file); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("a file of %d bytes: %v, want %q", len(c.content), err, c.want)
		}
	}
	if err := checkFormat("/proc/self/exe"); err != nil {
		t.Errorf("a complete binary: %v", err)
	}
}
