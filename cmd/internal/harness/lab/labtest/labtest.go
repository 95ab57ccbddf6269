// Package labtest has helpers for tests that start clusters with package lab.
package labtest

import (
	"os"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/executor/lib/proc"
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
	var found []string
	for _, pid := range proc.PIDs() {
		if line := strings.Join(proc.Of(pid).Args(), " "); pid != os.Getpid() && strings.Contains(line, dir) {
			found = append(found, line)
		}
	}
	return found
}
