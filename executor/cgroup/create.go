package cgroup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/opencontainers/cgroups"
	fs1 "github.com/opencontainers/cgroups/fs"
	"github.com/opencontainers/cgroups/fs2"
)

// Parent is the group that contains all attempts of one node.
type Parent struct {
	// Name is from ParentName. If it is empty, the attempts get no controllers.
	Name string `json:"name"`
	// Memory limits all attempts together, in bytes; 0 means no limit.
	Memory int64 `json:"memory,omitempty"`
}

// ParentName returns the name of the parent group for the node with a data directory.
func ParentName(dataDir string) string {
	if abs, err := filepath.Abs(dataDir); err == nil {
		dataDir = abs
	}
	sum := sha256.Sum256([]byte(dataDir))
	return fmt.Sprintf("%s%x", parentPrefix, sum[:parentBytes])
}

const (
	parentPrefix = "cvlab-"
	parentBytes  = 6
)

// isParent reports whether dir has a name from ParentName.
func isParent(dir string) bool {
	var sum []byte
	name := filepath.Base(dir)
	_, err := fmt.Sscanf(name, parentPrefix+"%x", &sum)
	return err == nil && len(sum) == parentBytes && len(name) == len(parentPrefix)+2*parentBytes
}

// Limits are the resources of one attempt.
type Limits struct {
	// CPUs is the attempt's share in cores. It sets a weight, not a cap; 0 means one core.
	CPUs float64 `json:"cpus,omitempty"`
	// Memory is a limit in bytes, which swap does not extend; 0 means no limit.
	Memory int64 `json:"memory,omitempty"`
}

// Shares returns the CPU weight on the scale of cgroup v1, which container engines use too.
func (l Limits) Shares() uint64 { return l.scale(512, 2, 262144) }

// weight returns the CPU weight on the scale of cgroup v2.
func (l Limits) weight() uint64 { return l.scale(20, 1, 10000) }

// scale converts the share into a kernel's range. The factors keep weights proportional from a
// twentieth of a core to 500 cores.
func (l Limits) scale(perCore, lowest, highest float64) uint64 {
	if l.CPUs > 0 {
		perCore *= l.CPUs
	}
	return uint64(min(max(math.Round(perCore), lowest), highest))
}

// Plan is everything that Create applies.
type Plan struct {
	Parent Parent `json:"parent"`
	Limits Limits `json:"limits"`
}

// Create creates the group of an attempt, with a name that is unique on this machine. Under systemd
// it moves the calling process into a new scope, so a process may call it only once.
//
// Create does as much as the machine allows. The group is nil if it could create nothing, and the
// error describes what is missing even if the group is usable.
func Create(ctx context.Context, name string, plan Plan) (*Group, error) {
	g := &Group{paths: Paths{}}
	var errs []error
	if plan.Parent.Name != "" {
		s := Detect(os.Getpid())
		if s.Systemd() {
			errs = append(errs, g.createInScope(ctx, s.manager, name, plan))
		}
		for key, base := range s.bases {
			errs = append(errs, g.createBelow(key, filepath.Join(base, plan.Parent.Name), name, plan))
		}
	}
	g.home = locate(os.Getpid())
	if own := g.home[Unified]; own != "" && g.paths[Unified] == "" {
		// Without controllers, a v2 group still lists, freezes and kills its processes.
		dir := filepath.Join(own, name)
		if err := os.Mkdir(dir, 0o755); err != nil {
			errs = append(errs, err)
		} else {
			g.paths[Unified] = dir
		}
	}
	if len(g.paths) == 0 {
		g = nil
	}
	if err := errors.Join(errs...); err != nil {
		return g, fmt.Errorf("create cgroup: %w", err)
	}
	return g, nil
}

// createBelow creates the group in one hierarchy.
func (g *Group) createBelow(key, parent, name string, plan Plan) error {
	dir := filepath.Join(parent, name)
	if !slices.Contains(g.dirsV1(), dir) {
		if err := mkdirWithParent(key, dir); err != nil {
			return err
		}
	}
	g.paths[key] = dir
	// All attempts together weigh as much as one ordinary process per core.
	cores := uint64(runtime.NumCPU())
	all := &cgroups.Resources{CpuShares: min(1024*cores, 262144), CpuWeight: min(100*cores, 10000)}
	own := &cgroups.Resources{CpuShares: plan.Limits.Shares(), CpuWeight: plan.Limits.weight()}
	own.Memory, own.MemorySwap = plan.Limits.Memory, plan.Limits.Memory
	var err error
	if key == Unified {
		err = errors.Join(enable(filepath.Dir(parent)), enable(parent))
	}
	all.Memory = parentLimit(key, parent, plan.Parent.Memory)
	return errors.Join(err, set(key, parent, all), set(key, dir, own))
}

// mkdirWithParent creates dir and its parent. It retries because another supervisor removes the
// parent when it finds it empty.
func mkdirWithParent(key, dir string) (err error) {
	parent := filepath.Dir(dir)
	for range 100 {
		if err := os.Mkdir(parent, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if key == "memory" {
			// Before Linux 5.11, a limit may not cover children without this. The write fails
			// where the setting is inherited or fixed.
			_ = cgroups.WriteFile(parent, "memory.use_hierarchy", "1")
		}
		if err = os.Mkdir(dir, 0o755); !errors.Is(err, fs.ErrNotExist) && !isRemoved(err) {
			break
		}
	}
	return err
}

// parentLimit returns the memory setting of a parent group: -1 for no limit, and 0 to leave the
// limit as it is. A limit is not lowered below current use, because the kernel would kill at once.
func parentLimit(key, parent string, limit int64) int64 {
	if limit <= 0 {
		return -1
	}
	if used, err := readMemory(key, parent); err == nil && used.Total >= limit {
		return 0
	}
	return limit
}

// enable turns on the CPU and memory controllers for the children of a v2 group, if it has them.
func enable(dir string) error {
	var errs []error
	for _, c := range available(dir) {
		if c == "cpu" || c == "memory" {
			errs = append(errs, cgroups.WriteFile(dir, "cgroup.subtree_control", "+"+c))
		}
	}
	return errors.Join(errs...)
}

// set applies the resources for which the group has a controller.
func set(key, dir string, r *cgroups.Resources) error {
	switch key {
	case "cpu":
		return new(fs1.CpuGroup).Set(dir, r)
	case "memory":
		if !has(dir, "memory.memsw.limit_in_bytes") { // swap accounting is off
			r.MemorySwap = 0
		}
		return new(fs1.MemoryGroup).Set(dir, r)
	case Unified:
		if !has(dir, "cpu.weight") {
			r.CpuWeight = 0
		}
		if !has(dir, "memory.max") {
			r.Memory, r.MemorySwap = 0, 0
		}
		m, err := fs2.NewManager(&cgroups.Cgroup{}, dir)
		if err != nil {
			return err
		}
		return m.Set(r)
	}
	return nil
}
