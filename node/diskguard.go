package node

import (
	"os"
	"path/filepath"
	"strconv"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/node/internal/diskspace"
	"github.com/deveronica/cvlab/node/internal/shortage"
)

// newDiskGuard returns the guard of the data directory's file system.
func (n *Node) newDiskGuard() *diskspace.Guard {
	g := &diskspace.Guard{
		Dir: n.o.DataDir, Budget: n.budget, Runs: n.diskWriters, Kill: n.runner.Revoke, Suspend: n.runner.Suspend,
		Shortages: n.shortages, Logger: n.o.Logger.With("component", "disk"),
		Processes: func(token string) []int {
			meter, err := n.runner.Meter(token)
			if err != nil {
				return nil
			}
			return meter.Processes()
		},
	}
	n.shortages.OnFailure(g.Check)
	return g
}

// diskWriters returns the open attempts that have been prepared on this machine.
func (n *Node) diskWriters() []diskspace.Run {
	var all []diskspace.Run
	v := n.member.State().View()
	for a := range v.Open(n.member.ID()) {
		output := n.runner.LogPath(a.Token.String())
		// The record is written after the run's code and inputs are in place.
		record, err := os.Stat(filepath.Join(filepath.Dir(output), supervisor.RecordFile))
		if err == nil {
			dir := filepath.Join(n.o.DataDir, "runs", strconv.FormatUint(a.Experiment, 10), strconv.Itoa(a.Number))
			all = append(all, diskspace.Run{Culprit: shortage.CulpritOf(v, a.Token), Dir: dir, Output: output, Started: record.ModTime()})
		}
	}
	return all
}
