package main

import (
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/powerloss"
)

func TestPowerLossAfterABackup(t *testing.T) {
	t.Parallel()
	disk := powerloss.New(t)
	l := newLab(t, 1)
	_, err := saveBackup(t.Context(), l.machines[0].client(), filepath.Join(disk.Dir, "lab.backup"))
	l.must(err)
	disk.WantDurable("lab.backup")
}
