package cgroup

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/opencontainers/cgroups"
	"github.com/opencontainers/cgroups/fscommon"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// Memory is memory that the kernel cannot reclaim without swap, in bytes. It excludes page cache.
type Memory struct {
	Total  int64 // anonymous and shared memory
	Shared int64 // the part in tmpfs files, such as those in /dev/shm, and in shared mappings
}

// Usage is what an attempt uses now, and has used since it started. The counters never decrease.
type Usage struct {
	Memory
	CPU time.Duration
	// Read and Written count bytes of storage I/O. Reads from the page cache are not included.
	Read, Written int64
	OOMKills      int // 0 without memory accounting
}

// ErrEnded is returned by a Meter whose attempt has ended.
var ErrEnded = errors.New("the attempt has ended")

// Tree describes an attempt's processes as /proc shows them.
type Tree struct {
	// Reaper is the supervisor. The counters of exited processes accumulate in it.
	Reaper int
	// Alive reports whether Reaper still is the supervisor.
	Alive func() bool
	// List returns the attempt's processes without the supervisor.
	List func() []int
}

// Meter measures one attempt. It uses the kernel's accounting where the group has it, and polls
// /proc for the rest. Its methods may be called concurrently.
type Meter struct {
	group *Group
	tree  Tree

	mu   sync.Mutex
	last Usage
	pss  proportional
}

// NewMeter returns a meter. group is nil if the attempt has none, or if its processes leave it.
func NewMeter(group *Group, tree Tree) *Meter { return &Meter{group: group, tree: tree} }

// Accounted reports whether the kernel counts the attempt's memory and enforces its limit. If not,
// Memory misses tmpfs files that no process maps.
func (m *Meter) Accounted() bool {
	_, dir := m.group.memoryDir()
	// A group directly below the root can have accounting, although nobody has set its limit.
	return isParent(filepath.Dir(dir)) || inScope(dir)
}

// Processes returns the attempt's processes, without its supervisor.
func (m *Meter) Processes() []int {
	// A group is empty if the job could not be started in it.
	if pids := m.group.Processes(); len(pids) > 0 {
		return pids
	}
	return m.tree.List()
}

// Memory returns the attempt's current memory. It costs less than Usage.
func (m *Meter) Memory() (Memory, error) {
	if key, dir := m.group.memoryDir(); dir != "" {
		used, err := readMemory(key, dir)
		if err != nil {
			return Memory{}, fmt.Errorf("%w: %w", ErrEnded, err)
		}
		return used, nil
	}
	if !m.tree.Alive() {
		return Memory{}, ErrEnded
	}
	pids := m.Processes()
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.pss.measure(proc.Root, pids, time.Now()), nil
}

// Usage returns all of the attempt's figures.
func (m *Meter) Usage() (Usage, error) {
	memory, err := m.Memory()
	if err != nil {
		return Usage{}, err
	}
	// I/O always comes from /proc: v1 does not attribute buffered writes, and systemd does not
	// delegate the v2 controller to users.
	u := readCounters(m.tree.Reaper, m.Processes())
	if !m.tree.Alive() {
		return Usage{}, ErrEnded
	}
	if cpu := m.group.cpuTime(); cpu > 0 {
		u.CPU = cpu
	}
	u.Memory = memory
	u.OOMKills, _ = m.group.OOMKills()
	m.mu.Lock()
	defer m.mu.Unlock()
	// A process that is reaped during a scan is missing from that scan.
	u.CPU = max(u.CPU, m.last.CPU)
	u.Read = max(u.Read, m.last.Read)
	u.Written = max(u.Written, m.last.Written)
	m.last = u
	return u, nil
}

// cpuTime returns the CPU time that the kernel has counted for the group, or 0.
func (g *Group) cpuTime() time.Duration {
	if us, err := fscommon.GetValueByKey(g.dir(Unified), "cpu.stat", "usage_usec"); err == nil && us > 0 {
		return time.Duration(us) * time.Microsecond
	}
	ns, _ := fscommon.GetCgroupParamUint(g.dir("cpuacct"), "cpuacct.usage") // 0 on failure
	return time.Duration(ns)
}

// readMemory returns the memory of a group and its subgroups. It reads one file, whereas the
// library's statistics read about twenty.
func readMemory(key, dir string) (Memory, error) {
	text, err := cgroups.ReadFile(dir, "memory.stat")
	if err != nil {
		return Memory{}, err
	}
	anon := "anon"
	shared := "shmem"
	if key != Unified {
		anon = "total_rss"
		shared = "total_shmem"
	}
	var m Memory
	for line := range strings.Lines(text) {
		name, n, err := fscommon.ParseKeyValue(strings.TrimSpace(line))
		if err != nil {
			return Memory{}, err
		}
		switch name {
		case anon:
			m.Total += int64(n)
		case shared:
			m.Total += int64(n)
			m.Shared = int64(n)
		}
	}
	return m, nil
}
