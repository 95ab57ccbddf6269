//go:build integration

package executor

import (
	"os"
	"testing"

	"github.com/deveronica/cvlab/executor/cgroup"
)

// .ci/cgroups runs the tests in several places, and names the mode that each must have. This
// test also prepares the cgroup as a node does, so its file must sort before resources_test.go.
func TestExpectedMode(t *testing.T) {
	want := os.Getenv("CVLAB_TEST_CGROUP")
	if want == "" {
		t.Skip("CVLAB_TEST_CGROUP is not set")
	}
	if err := cgroup.Vacate(); err != nil {
		t.Fatal(err)
	}
	s := cgroup.Detect(os.Getpid())
	got := string(s.Mode)
	if s.Systemd() {
		got = "systemd"
	}
	if got != want {
		t.Fatalf("the mode is %s, want %s: %+v", got, want, s)
	}
}
