package cgroup

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// readCounters adds up the CPU time and I/O of running processes and of the children that they and
// the reaper have waited for. The order of PIDs usually puts parents first, which avoids counting a
// child twice when it exits during the scan.
func readCounters(reaper int, pids []int) Usage {
	var u Usage
	for _, pid := range slices.Concat([]int{reaper}, slices.Sorted(slices.Values(pids))) {
		s, _ := proc.Of(pid).Stat() // zero if it has exited
		if pid == reaper {
			s.TotalTicks -= s.Ticks
		}
		u.CPU += time.Duration(s.TotalTicks) * proc.Tick
		io := proc.Of(pid).Numbers("io")
		u.Read += io["read_bytes"]
		u.Written += io["write_bytes"]
	}
	return u
}

const (
	// largeProcess is the resident size from which the result of a page table walk is reused.
	largeProcess = 32 << 20
	// walkSpacing is the time between two walks, as a multiple of the time that one takes.
	walkSpacing = 200
)

// proportional measures memory without a cgroup. Resident sizes count a page once for each process
// that maps it, which multiplies a dataset by the number of forked loaders. Proportional sizes do
// not, but need a walk of the page tables, which takes about 10 ms per GiB. Walks of large
// processes are therefore spaced out, and the change in resident size is added in between.
type proportional struct {
	large    []int  // the large processes at the last walk
	resident Memory // their resident size then
	size     Memory // their proportional size then
	next     time.Time
}

func (p *proportional) measure(root proc.Dir, pids []int, now time.Time) Memory {
	var small, resident Memory
	var large []int
	sizes := map[int]Memory{}
	for _, pid := range slices.Sorted(slices.Values(pids)) {
		status := root.Of(pid).Numbers("status")
		rss := Memory{Total: status["RssAnon"] + status["RssShmem"], Shared: status["RssShmem"]}
		switch {
		case len(pids) == 1: // it shares with no other process of the attempt
			return rss
		case rss.Total < largeProcess:
			small = small.plus(walk(root.Of(pid), rss), 1)
		default:
			large = append(large, pid)
			sizes[pid] = rss
			resident = resident.plus(rss, 1)
		}
	}
	// A fork or an exit changes the proportional size of the other processes. Growth may come from
	// mapping pages that are already counted, so only a small amount is extrapolated.
	growth := resident.Total - p.resident.Total
	if !now.Before(p.next) || !slices.Equal(large, p.large) || max(growth, -growth) > p.size.Total/16 {
		began := time.Now()
		*p = proportional{large: large, resident: resident}
		for _, pid := range large {
			p.size = p.size.plus(walk(root.Of(pid), sizes[pid]), 1)
		}
		p.next = now.Add(walkSpacing * time.Since(began))
	}
	m := small.plus(p.size, 1).plus(resident, 1).plus(p.resident, -1)
	return Memory{Total: m.Total, Shared: min(max(m.Shared, 0), m.Total)}
}

// walk returns the proportional size of a process whose resident size is rss.
func walk(process proc.Dir, rss Memory) Memory {
	rollup := process.Numbers("smaps_rollup")
	if anon, ok := rollup["Pss_Anon"]; ok {
		return Memory{Total: anon + rollup["Pss_Shmem"], Shared: rollup["Pss_Shmem"]}
	}
	if all, ok := rollup["Pss"]; ok { // before Linux 5.3 there is one figure, which includes files
		return Memory{Total: min(all, rss.Total), Shared: min(all, rss.Shared)}
	}
	if process.Status() == "" { // it has exited, and others now own its share
		return Memory{}
	}
	return rss
}

func (m Memory) plus(o Memory, factor int64) Memory {
	return Memory{Total: m.Total + factor*o.Total, Shared: m.Shared + factor*o.Shared}
}
