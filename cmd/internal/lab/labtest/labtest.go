// Package labtest has helpers for tests that start clusters with package lab.
package labtest

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/internal/lab"
)

// Harness builds cvlab and returns a harness that prints to the test's log.
func Harness(t *testing.T) *lab.Harness {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	h := &lab.Harness{GPUs: 2, Stdout: t.Output(), Stderr: t.Output(), Self: self, Dir: t.TempDir()}
	if err := h.Build(t.Context()); err != nil {
		t.Fatal(err)
	}
	return h
}

// Processes lists the processes whose command line contains dir.
func Processes(t *testing.T, dir string) []string {
	t.Helper()
	files, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err == nil && bytes.Contains(text, []byte(dir)) && !strings.HasPrefix(f, "/proc/"+strconv.Itoa(os.Getpid())+"/") {
			found = append(found, string(bytes.ReplaceAll(text, []byte{0}, []byte{' '})))
		}
	}
	return found
}
