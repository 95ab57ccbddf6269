package api

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
)

// Resources is what an attempt's own processes have used of their machine, and their share of it.
// CPU figures are in cores, and memory is in bytes without the page cache.
type Resources struct {
	// CPUs and Memory are the current use. They are null once the attempt has ended.
	CPUs   *float64 `json:"cpus"`
	Memory *uint64  `json:"memory"`
	// CPUSeconds is the CPU time so far, and MeanCPUs that time divided by the attempt's duration.
	CPUSeconds float64 `json:"cpu_seconds"`
	MeanCPUs   float64 `json:"mean_cpus"`
	PeakCPUs   float64 `json:"peak_cpus"`
	// PeakMemory includes shared memory, whose own peak is PeakShm.
	PeakMemory uint64 `json:"peak_memory"`
	PeakShm    uint64 `json:"peak_shm"`
	// CPUShare and MemoryShare are what the attempt is entitled to when the machine is busy.
	CPUShare    float64 `json:"cpu_share"`
	MemoryShare uint64  `json:"memory_share"`
	// ReadBytes and WrittenBytes count storage I/O.
	ReadBytes    uint64 `json:"read_bytes"`
	WrittenBytes uint64 `json:"written_bytes"`
}

// RunResources is the usage of one running attempt on a machine.
type RunResources struct {
	Token fsm.Token `json:"token"`
	Resources
}

// CPUText describes the CPU use, as in "3.2 cores now, mean 3, peak 7.5; share 8".
func (r *Resources) CPUText() string {
	cores := func(n float64) string { return strings.TrimSuffix(strconv.FormatFloat(n, 'f', 1, 64), ".0") }
	text := fmt.Sprintf("mean %s cores, peak %s", cores(r.MeanCPUs), cores(r.PeakCPUs))
	if r.CPUs != nil {
		text = fmt.Sprintf("%s cores now, mean %s, peak %s", cores(*r.CPUs), cores(r.MeanCPUs), cores(r.PeakCPUs))
	}
	if r.CPUShare > 0 {
		text += "; share " + cores(r.CPUShare)
	}
	return text
}

// MemoryText describes the memory use, as in "5.0 GiB now, peak 6.1 GiB; share 30.0 GiB".
func (r *Resources) MemoryText() string {
	text := "peak " + bytesize.Fixed(r.PeakMemory)
	if r.Memory != nil {
		text = bytesize.Fixed(*r.Memory) + " now, " + text
	}
	if r.PeakShm >= 1<<20 {
		text += " (shared memory " + bytesize.Fixed(r.PeakShm) + ")"
	}
	if r.MemoryShare > 0 {
		text += "; share " + bytesize.Fixed(r.MemoryShare)
	}
	return text
}

// IOText describes the storage I/O, as in "1.5 GiB read, 200.0 MiB written".
func (r *Resources) IOText() string {
	return bytesize.Fixed(r.ReadBytes) + " read, " + bytesize.Fixed(r.WrittenBytes) + " written"
}
