package trainer

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/ui/api/python"
)

// TestMain lets the test binary be the example itself, since signals and exit codes are those of a process.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "example" {
		os.Exit(Main(context.Background(), os.Args[2:], os.Stdout, os.Stderr))
	}
	os.Exit(leaks.Verify(m.Run()))
}

func TestPrintsThePythonModules(t *testing.T) {
	for name, want := range map[string]string{"python": python.Run, "client": python.Client} {
		var out strings.Builder
		if code := Main(t.Context(), []string{name}, &out, t.Output()); code != 0 || out.String() != want {
			t.Errorf("example %s: exit code %d and %d bytes, want 0 and %d", name, code, out.Len(), len(want))
		}
	}
}
