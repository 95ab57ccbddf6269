package resources

import (
	"time"

	"github.com/deveronica/cvlab/executor/cgroup"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm"
)

// Usage is what a running attempt uses now, and has used so far.
type Usage struct {
	fsm.ResourceUsage
	Token     fsm.Token
	MilliCPUs int64
	Memory    uint64
}

// attempt is the guard's record of one attempt.
type attempt struct {
	meter *cgroup.Meter
	seen  time.Time // when the guard first saw it
	ended time.Time // zero while it runs
	share Share
	limit int64 // its explicit memory, or 0
	usage Usage

	memory    cgroup.Memory
	unified   int64 // as Options.Unified
	files     shmFiles
	fileBytes int64 // its files in /dev/shm
	shm       int64 // all that it is charged of /dev/shm
	// shmBefore is how much of /dev/shm was in use, and no running attempt's, before it started.
	shmBefore int64

	nextSample time.Time
	cpuAt      time.Time // start of the current CPU window; cpuThen is the CPU time then
	cpuThen    time.Duration

	stopped   bool
	oomScores map[int]int // the original scores of the processes that prefer has changed
}

// Samples are frequent at first, so that short runs have figures too.
const (
	firstSample = 200 * time.Millisecond
	sampleEvery = 2 * time.Second
	// cpuWindow is the shortest time over which CPU load is averaged.
	cpuWindow = time.Second
)

// measure updates the attempt's memory and, if a sample is due, its other figures. It reports
// whether it took a sample. If the attempt has just ended, the last figures remain.
func (a *attempt) measure(now time.Time) bool {
	if now.Before(a.nextSample) {
		if m, err := a.meter.Memory(); err == nil {
			a.memory = m
		}
		return false
	}
	a.nextSample = now.Add(min(max(now.Sub(a.seen)/2, firstSample), sampleEvery))
	u, err := a.meter.Usage()
	if err == nil {
		a.note(u, now)
	}
	return err == nil
}

// note records a sample.
func (a *attempt) note(u cgroup.Usage, now time.Time) {
	a.memory = u.Memory
	a.usage.CPUTime = fsm.Millis(u.CPU.Milliseconds())
	a.usage.ReadBytes = uint64(u.Read)
	a.usage.WrittenBytes = uint64(u.Written)
	if window := now.Sub(a.cpuAt); a.cpuAt.IsZero() {
		a.cpuAt = now
		a.cpuThen = u.CPU
	} else if window >= cpuWindow {
		a.usage.MilliCPUs = int64(1000 * (u.CPU - a.cpuThen).Seconds() / window.Seconds())
		a.usage.PeakMilliCPUs = max(a.usage.PeakMilliCPUs, a.usage.MilliCPUs)
		a.cpuAt = now
		a.cpuThen = u.CPU
	}
}

// used returns the attempt's memory, including unified GPU memory and files in /dev/shm, which its
// meter misses.
func (a *attempt) used() int64 {
	if a.meter.Accounted() {
		return a.memory.Total + a.unified
	}
	return a.memory.Total + a.unified + max(0, a.fileBytes-a.memory.Shared)
}

// notePeaks updates the figures that follow from the latest measurement.
func (a *attempt) notePeaks() {
	u := &a.usage
	u.Memory = uint64(max(0, a.used()))
	u.PeakMemory, u.PeakShm = max(u.PeakMemory, u.Memory), max(u.PeakShm, uint64(a.shm))
	u.ShareMilliCPUs = int64(1000 * a.share.CPUs)
	u.ShareMemory = a.share.Memory
}

// preferredScore is the OOM score adjustment that puts a process before all ordinary ones.
const preferredScore = 1000

// prefer makes the kernel kill the attempt's processes first if memory runs out, or undoes that.
// This protects the neighbors from a run that grows faster than the guard polls, and while the node
// is down. Failures are ignored: a process may have exited, or belong to a container's user.
func (a *attempt) prefer(on bool) {
	if !on && a.oomScores == nil {
		return
	}
	original := map[int]int{}
	for _, pid := range a.meter.Processes() {
		old, known := a.oomScores[pid]
		if !known {
			old = proc.Of(pid).OOMScore()
			if old == preferredScore {
				old = 0 // inherited from a process of the attempt
			}
		}
		original[pid] = old
		switch {
		case !on:
			_ = proc.Of(pid).SetOOMScore(old)
		case !known:
			_ = proc.Of(pid).SetOOMScore(preferredScore)
		}
	}
	a.oomScores = original
	if !on {
		a.oomScores = nil
	}
}
