package health

import (
	"cmp"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/node/internal/gpu"
)

// pretendFile is where in its run directory a job says how much it uses of each of its simulated GPUs, such as "6GiB".
const pretendFile = ".cvlab-gpu-memory"

// SimulatedProcesses implements gpu.Options.Pretended. An attempt with a share that says nothing keeps within it.
func SimulatedProcesses(runsDir string, open []*fsm.Attempt, owners func() Owners) map[string][]gpu.Process {
	all := map[string][]gpu.Process{}
	running := sync.OnceValue(owners) // there is no executor at the first measurement
	for _, a := range open {
		used := pretendedIn(filepath.Join(runsDir, strconv.FormatUint(a.Experiment, 10), strconv.Itoa(a.Number)))
		if used = cmp.Or(used, a.Share/4*3); used == 0 {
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

// pretendedIn gives 0 for anything but a plain file with a size. The directory is the job's, so no link is followed and no pipe waited for.
func pretendedIn(dir string) uint64 {
	f, err := os.OpenFile(filepath.Join(dir, pretendFile), os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return 0
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return 0
	}
	text, err := io.ReadAll(io.LimitReader(f, 64))
	if err != nil {
		return 0
	}
	size, err := spec.Size(string(text))
	if err != nil {
		return 0
	}
	return min(uint64(size), 1<<40) // sums of them must not overflow
}
