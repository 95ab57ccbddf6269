package stack

import (
	"encoding/binary"
	"io"
	"os"
	"syscall"

	"github.com/deveronica/cvlab/executor/account"
)

// LoaderCounters is the file in which cvlab_hooks/waits.py measures the DataLoaders of a process.
// The process can write anything there. All fields but Cores are cumulative seconds.
type LoaderCounters struct {
	// Elapsed is the time from its first batch to its latest. It is 0 for a worker.
	Elapsed float64
	// Restarting is the part of Waited in which workers were started or stopped.
	Restarting float64
	// Fetching is the time in which it produced batches. Of that, it used Computing of CPU time,
	// and was runnable without a core for Queued.
	Fetching, Computing, Queued float64
	// Cores is the number of cores that it may use.
	Cores float64
	// Waited is the time for which it waited for batches, by the loader's number of workers.
	Waited [506]float64
}

// ReadLoaders returns the counters of the processes by the inodes of their files, which forked
// processes inherit.
func ReadLoaders(processes []Process, as *account.Account) map[uint64]*LoaderCounters {
	all := map[uint64]*LoaderCounters{}
	for _, p := range processes {
		for _, fd := range p.hookDescriptors(loaderFile) {
			f, err := p.openHookFile(loaderFile, fd, os.O_RDONLY, as)
			if err != nil {
				continue // the process has exited
			}
			c := new(LoaderCounters)
			info, err := f.Stat()
			if err == nil && binary.Read(io.NewSectionReader(f, 0, info.Size()), binary.NativeEndian, c) == nil {
				all[info.Sys().(*syscall.Stat_t).Ino] = c
			}
			_ = f.Close()
		}
	}
	return all
}
