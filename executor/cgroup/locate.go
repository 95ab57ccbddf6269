package cgroup

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/opencontainers/cgroups"
	"github.com/opencontainers/cgroups/fscommon"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// Paths holds the directories of one group. The key is Unified or the name of a v1 controller.
// Controllers that are mounted together have the same directory.
type Paths map[string]string

// Unified is the key of the v2 hierarchy in Paths.
const Unified = ""

// controllersV1 lists the v1 controllers in use.
var controllersV1 = []string{"cpu", "cpuacct", "memory"}

// locate returns the groups that a process is in. Hierarchies that are not mounted are left out.
func locate(pid int) Paths {
	member, err := cgroups.ParseCgroupFile(proc.Of(pid).Path("cgroup"))
	if err != nil {
		return nil
	}
	mounts, err := proc.Thread.Mounts()
	if err != nil {
		return nil
	}
	return resolve(member, mounts)
}

// resolve turns the entries of /proc/PID/cgroup into directories.
func resolve(member map[string]string, mounts []proc.Mount) Paths {
	paths := Paths{}
	for _, m := range mounts {
		var keys []string
		switch m.Type {
		case "cgroup2":
			keys = []string{Unified}
		case "cgroup":
			keys = slices.DeleteFunc(strings.Split(m.Options, ","), func(option string) bool {
				return !slices.Contains(controllersV1, option)
			})
		}
		for _, key := range keys {
			// A group outside the caller's cgroup namespace begins with "/..".
			group := member[key]
			if paths[key] != "" || group == "" || subpath.Within(group, "/..") {
				continue
			}
			if rest, ok := subpath.Rel(group, m.Root); ok {
				paths[key] = filepath.Join(m.Point, rest)
			}
		}
	}
	return paths
}

// isGroup reports whether dir is a cgroup.
func isGroup(dir string) bool { return dir != "" && has(dir, "cgroup.procs") }

func has(dir, file string) bool { return cgroups.PathExists(filepath.Join(dir, file)) }

// Bounds are the limits that a container or a service manager imposes on this process.
type Bounds struct {
	Memory int64   // in bytes; 0 if unlimited
	Used   int64   // the unreclaimable memory in the group that has that limit
	CPUs   float64 // in cores; 0 if unlimited
}

// Enclosing returns the tightest limits of this process's groups and their ancestors.
func Enclosing() Bounds { return boundsOf(locate(os.Getpid())) }

func boundsOf(own Paths) Bounds {
	var b Bounds
	for key, dir := range own {
		for ; isGroup(dir); dir = filepath.Dir(dir) {
			if limit := memoryLimit(key, dir); limit > 0 && (b.Memory == 0 || limit < b.Memory) {
				used, _ := readMemory(key, dir) // the limit is useful without it
				b.Memory = limit
				b.Used = used.Total
			}
			if cpus := cpuQuota(key, dir); cpus > 0 && (b.CPUs == 0 || cpus < b.CPUs) {
				b.CPUs = cpus
			}
		}
	}
	return b
}

// memoryLimit returns a group's own memory limit, or 0.
func memoryLimit(key, dir string) int64 {
	file := "memory.max"
	if key != Unified {
		file = "memory.limit_in_bytes"
	}
	limit, err := fscommon.GetCgroupParamUint(dir, file)
	if err != nil || limit > math.MaxInt64/2 { // v1 shows "unlimited" as almost MaxInt64
		return 0
	}
	return int64(limit)
}

// cpuQuota returns a group's own CPU cap in cores, or 0.
func cpuQuota(key, dir string) float64 {
	// A missing file leaves a string empty, which means no cap.
	var quota, period string
	if key == Unified {
		text, _ := fscommon.GetCgroupParamString(dir, "cpu.max")
		quota, period, _ = strings.Cut(text, " ")
	} else {
		quota, _ = fscommon.GetCgroupParamString(dir, "cpu.cfs_quota_us")
		period, _ = fscommon.GetCgroupParamString(dir, "cpu.cfs_period_us")
	}
	q, _ := strconv.ParseFloat(quota, 64)
	p, _ := strconv.ParseFloat(period, 64)
	if q <= 0 || p <= 0 {
		return 0
	}
	return q / p
}
