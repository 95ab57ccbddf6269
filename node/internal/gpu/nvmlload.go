//go:build cgo && linux && !nonvml

package gpu

import (
	"slices"
	"time"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

// maxSampleAge is how long a sample shows that the driver reports the utilization of processes. Its
// sampling period may be longer than the time between probes.
const maxSampleAge = 5 * time.Second

// sampleProcesses sets the utilization of a GPU's processes from the samples that the driver has
// taken since the last call. Old GPUs and MIG instances provide none.
func (c *nvmlCard) sampleProcesses(g *GPU) {
	oldest := uint64(time.Now().Add(-maxSampleAge).UnixMicro())
	since := max(c.sampled, oldest)
	samples, ret := c.device.GetProcessUtilization(since)
	if ret != nvml.SUCCESS {
		samples = nil
	}
	g.Processes = slices.Clone(g.Processes)
	for _, s := range samples {
		if s.TimeStamp <= since || s.SmUtil == 0 || s.SmUtil > 100 {
			continue
		}
		c.sampled = max(c.sampled, s.TimeStamp)
		for i := range g.Processes {
			if p := &g.Processes[i]; p.PID == int(s.Pid) {
				p.Utilization = max(p.Utilization, int(s.SmUtil))
			}
		}
	}
	g.ProcessLoads = c.sampled > oldest
}
