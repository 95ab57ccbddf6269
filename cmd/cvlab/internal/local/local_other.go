//go:build !linux

package local

import (
	"context"
	"os"

	"github.com/deveronica/cvlab/ui/api"
)

// Supported reports whether nodes can run on this operating system.
const Supported = false

// Running is a stub, since there is no local node on this system.
type Running struct {
	PID  int
	Node string
	HTTP string
}

// Finding is the result of one check of "cvlab doctor".
type Finding = api.Finding

// ReadRunning returns os.ErrNotExist.
func ReadRunning(string) (Running, error) { return Running{}, os.ErrNotExist }

// ReadToken returns os.ErrNotExist.
func ReadToken(string) (string, error) { return "", os.ErrNotExist }

// InstalledDataDir returns "".
func InstalledDataDir() string { return "" }

// OtherOwner returns "".
func OtherOwner(int) string { return "" }

// OtherNode returns "".
func OtherNode(context.Context, int) string { return "" }

// Examine returns no findings.
func Examine(context.Context, string, []string) []Finding { return nil }
