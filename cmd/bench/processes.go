package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// usageOf is what a process has used and holds.
type usageOf struct {
	cpu      time.Duration // user and system
	children time.Duration // the same, of those of its children that have ended
	rss      float64       // MB of 10^6 bytes
	own      float64       // see ownMemory; only measureFamily fills it
	parent   int
}

// measureProcess reads /proc/PID/stat.
func measureProcess(pid int) (usageOf, error) {
	s, err := proc.Of(pid).Stat()
	if err != nil {
		return usageOf{}, fmt.Errorf("measure process: %w", err)
	}
	return usageOf{
		cpu: time.Duration(s.Ticks) * proc.Tick, children: time.Duration(s.TotalTicks-s.Ticks) * proc.Tick,
		rss: float64(s.Resident) * float64(os.Getpagesize()) / 1e6, parent: s.Parent,
	}, nil
}

// measureFamily is measureProcess with the time of the children that still run: a supervisor takes one short job after the other.
func measureFamily(pid int) (usageOf, error) {
	all, err := measureProcess(pid)
	if err == nil {
		all.own, err = ownMemory(pid)
	}
	for _, child := range proc.PIDs() {
		if u, err := measureProcess(child); err == nil && u.parent == pid { // it may have ended
			all.children += u.cpu + u.children
		}
	}
	return all, err
}

// ownMemory is how much of a process's resident memory is not a mapped file, in MB of 10^6 bytes. The rest is the program and the log in the
// page cache, which processes share and the kernel can take back.
func ownMemory(pid int) (float64, error) {
	sizes, err := statusSizes(pid, "RssAnon")
	return sizes[0], err
}

// measureMemory gives how much a process has resident, and had at most, in MB of 10^6 bytes.
func measureMemory(pid int) (now, most float64, err error) {
	sizes, err := statusSizes(pid, "VmRSS", "VmHWM")
	return sizes[0], sizes[1], err
}

// statusSizes reads lines of /proc/PID/status, as MB of 10^6 bytes.
func statusSizes(pid int, names ...string) ([]float64, error) {
	sizes := make([]float64, len(names))
	status := proc.Of(pid).Numbers("status")
	for i, name := range names {
		size, ok := status[name]
		if !ok {
			return sizes, fmt.Errorf("measure process: no memory size for PID %d", pid)
		}
		sizes[i] = float64(size) / 1e6
	}
	return sizes, nil
}

// between gives a random duration, so that a measurement cannot fall into step with a timer of the thing measured.
func between(low, high time.Duration) time.Duration { return low + rand.N(high-low) }
