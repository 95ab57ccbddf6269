package health

import (
	"cmp"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec/units"
	"github.com/deveronica/cvlab/node/internal/gpu"
)

// pretendFile is the file in the run directory in which a job specifies its memory use on each
// simulated GPU, such as "6GiB".
const pretendFile = ".cvlab-gpu-memory"

// SimulatedProcesses implements gpu.Options.Pretended. An attempt that has a share and specifies no
// use stays within its share.
func SimulatedProcesses(runsDir string, open []*fsm.Attempt, owners func() Owners) map[string][]gpu.Process {
	all := map[string][]gpu.Process{}
	running := sync.OnceValue(owners) // the executor is nil at the first measurement
	for _, a := range open {
		used := pretendedIn(filepath.Join(runsDir, strconv.FormatUint(a.Experiment, 10), strconv.Itoa(a.Number)))
		used = cmp.Or(used, a.Share/4*3)
		if used == 0 {
			continue
		}
		var processes []gpu.Process
		if pid := running()[a.Token].Job.PID; pid != 0 {
			processes = []gpu.Process{{PID: pid, Name: "simulated", MemoryUsed: used}}
		}
		for _, uuid := range a.GPUs {
			all[uuid] = append(all[uuid], processes...)
		}
	}
	return all
}

// pretendedIn returns the size in pretendFile, or 0 unless that is a regular file that contains a
// size. The job controls the directory, so it does not follow symlinks or block on pipes.
func pretendedIn(dir string) uint64 {
	text, err := fsutil.ReadHead(filepath.Join(dir, pretendFile), syscall.O_NOFOLLOW, 64)
	if err != nil {
		return 0
	}
	size, err := units.ParseSize(string(text))
	if err != nil {
		return 0
	}
	return min(uint64(size), 1<<40) // keeps sums from overflowing
}
