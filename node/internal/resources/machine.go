package resources

import (
	"math"
	"runtime"

	"github.com/deveronica/cvlab/executor/cgroup"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm"
)

// Capacity returns what this machine offers to runs. runMemory is the node's setting, or 0 for the
// default.
func Capacity(runMemory uint64) fsm.Resources {
	bounds := cgroup.Enclosing()
	cpus := runtime.NumCPU()
	if bounds.CPUs > 0 {
		cpus = min(cpus, int(math.Ceil(bounds.CPUs)))
	}
	total := proc.Root.Numbers("meminfo")["MemTotal"]
	if bounds.Memory > 0 {
		total = min(total, bounds.Memory)
	}
	return fsm.Resources{CPUs: cpus, Memory: offered(uint64(total), runMemory)}
}

// offered returns the memory for runs on a machine with total bytes. The default is rounded,
// because the kernel's total varies slightly between boots.
func offered(total, setting uint64) uint64 {
	if setting > 0 {
		return min(setting, total)
	}
	const step = 64 << 20
	return (total - uint64(reserve(int64(total)))) / step * step
}

// reserve returns the memory that is left to the system and the node.
func reserve(total int64) int64 { return min(max(total/16, 512<<20), 8<<30, total/4) }

// machinePools returns the memory of the machine and of the cgroup that the node runs in. Other
// programs use these too, so they can run short before the runs reach their common limit.
func machinePools() (pools []pool) {
	info := proc.Root.Numbers("meminfo")
	if available, ok := info["MemAvailable"]; ok {
		// The kernel does not count the cache of ZFS as available, although it is reclaimed.
		arc := proc.Root.Numbers("spl/kstat/zfs/arcstats")
		free := available + max(0, arc["size"]-arc["c_min"])
		pools = append(pools, pool{free: free, margin: reserve(info["MemTotal"]) / 2})
	}
	if b := cgroup.Enclosing(); b.Memory > 0 {
		pools = append(pools, pool{free: b.Memory - b.Used, margin: reserve(b.Memory) / 2})
	}
	return pools
}
