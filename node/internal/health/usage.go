package health

import (
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/resources"
	"github.com/deveronica/cvlab/ui/api"
)

// usageReport is what one attempt uses of its machine. Arrays and rounding keep it short.
type usageReport struct {
	Token  fsm.Token `json:"t"`
	CPU    [4]int64  `json:"c"` // now, peak and share in thousandths of a core; seconds in total
	Memory [4]uint64 `json:"m"` // now, peak, share and the peak in /dev/shm; MiB
	IO     [2]uint64 `json:"i"` // read and written; KiB
}

func usageReports(all []resources.Usage) (reports []usageReport) {
	inMiB := func(bytes uint64) uint64 { return (bytes + mib - 1) / mib }
	for _, u := range all {
		reports = append(reports, usageReport{
			Token:  u.Token,
			CPU:    [4]int64{u.MilliCPUs, u.PeakMilliCPUs, u.ShareMilliCPUs, int64(u.CPUTime+500) / 1000},
			Memory: [4]uint64{inMiB(u.Memory), inMiB(u.PeakMemory), inMiB(u.ShareMemory), u.PeakShm / mib},
			IO:     [2]uint64{u.ReadBytes >> 10, u.WrittenBytes >> 10},
		})
	}
	return reports
}

// usage returns the figures of the reported attempts that are still open.
func (b Report) usage(v fsm.View) (all []api.RunResources) {
	for _, u := range b.Usage {
		if a := v.Attempt(u.Token); a == nil || !a.Open() {
			continue
		}
		cpus := float64(u.CPU[0]) / 1000
		memory := u.Memory[0] * mib
		all = append(all, api.RunResources{Token: u.Token, Resources: api.Resources{
			CPUs: &cpus, PeakCPUs: float64(u.CPU[1]) / 1000, CPUShare: float64(u.CPU[2]) / 1000, CPUSeconds: float64(u.CPU[3]),
			Memory: &memory, PeakMemory: u.Memory[1] * mib, MemoryShare: u.Memory[2] * mib, PeakShm: u.Memory[3] * mib,
			ReadBytes: u.IO[0] << 10, WrittenBytes: u.IO[1] << 10,
		}})
	}
	return all
}
