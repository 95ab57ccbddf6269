//go:build cgo && linux && !nonvml

package gpu

import (
	"slices"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

// sampleProcesses sets the utilization of a GPU's processes from the samples that the driver has
// taken since the last call. It leaves g unchanged if there are none: old GPUs and MIG instances
// provide no samples, and an idle GPU needs none.
func (c *nvmlCard) sampleProcesses(g *GPU) {
	samples, ret := c.device.GetProcessUtilization(c.sampled)
	if ret != nvml.SUCCESS {
		return
	}
	since := c.sampled
	g.Processes = slices.Clone(g.Processes)
	for _, s := range samples {
		if s.TimeStamp <= since || s.SmUtil == 0 || s.SmUtil > 100 {
			continue
		}
		c.sampled = max(c.sampled, s.TimeStamp)
		if since == 0 { // the first call returns old samples too
			continue
		}
		g.ProcessLoads = true
		for i := range g.Processes {
			if p := &g.Processes[i]; p.PID == int(s.Pid) {
				p.Utilization = max(p.Utilization, int(s.SmUtil))
			}
		}
	}
}
