package prometheus

import (
	"slices"

	"github.com/deveronica/cvlab/ui/api"
)

// storage exports what fills the disks of the machines that responded, and what only they have.
func (x *exposition) storage(machines []api.MachineStorage) {
	machines = slices.DeleteFunc(machines, func(m api.MachineStorage) bool { return m.Disk == nil })
	x.family("cvlab_storage_bytes", "Space on the disk of a machine's data directory in bytes, by kind")
	for _, m := range machines {
		d := m.Disk
		sizes := []int64{d.RunFiles, d.Copies, d.Datasets, d.Environments, d.Other, d.Free}
		for i, kind := range []string{"run_files", "copies", "datasets", "environments", "other", "free"} {
			x.value(float64(sizes[i]), "machine", m.Node, "kind", kind)
		}
	}
	x.family("cvlab_storage_short", "Whether a machine's disk is below its floor, so that it accepts no runs")
	for _, m := range machines {
		x.value(oneIf(m.Disk.State != "ok"), "machine", m.Node)
	}
	x.family("cvlab_storage_at_risk_bytes", "Size of the run files, datasets and environments that only this machine has")
	for _, m := range machines {
		x.value(float64(m.AtRisk.Bytes), "machine", m.Node)
	}
	x.family("cvlab_storage_at_risk_experiments", "Number of experiments that would lose files with a machine")
	for _, m := range machines {
		x.value(float64(len(m.AtRisk.Experiments)), "machine", m.Node)
	}
}
