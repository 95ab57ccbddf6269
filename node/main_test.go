//go:build full

package node

import (
	"os"
	"testing"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

// TestMain lets the test binary be the supervisor, too, since a node starts its own program as one. Otherwise each would run all tests again.
func TestMain(m *testing.M) {
	if powerloss.Serve() {
		return
	}
	if len(os.Args) > 2 && os.Args[1] == "supervise" {
		os.Exit(supervisor.Command(os.Args[2:], os.Stderr))
	}
	os.Exit(leaks.Verify(m.Run()))
}
