//go:build linux

package config

import (
	"os"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

// A forgotten choice would send the runs of a private project to the public one.
func TestPowerLossAfterAProjectIsChosen(t *testing.T) {
	disk := powerloss.New(t)
	t.Setenv("XDG_CONFIG_HOME", disk.Dir)
	if err := (DirectoryProjects{"/work/thesis": "thesis"}).Save(); err != nil {
		t.Fatal(err)
	}
	disk.WantDurable("cvlab/projects.yaml")
}

func TestMain(m *testing.M) {
	if !powerloss.Serve() {
		os.Exit(m.Run())
	}
}
