package cgroup

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/opencontainers/cgroups"
	"github.com/opencontainers/cgroups/fscommon"
	"golang.org/x/sys/unix"
)

// Group is the cgroup of one attempt, in every hierarchy that is in use. A nil *Group is valid and
// empty. Its methods may be called concurrently.
type Group struct {
	paths Paths
	home  Paths // the creator's own groups; nil for a group from Open

	entering sync.Mutex // serializes visits of the whole process to the v2 group

	mu     sync.Mutex
	inside bool // this process is in the v2 group, which must then not be killed or frozen
	frozen bool
}

// Open returns the group that another process created with a name, or nil if it is gone. It ignores
// directories with another name, so a damaged record cannot make it kill unrelated processes.
func Open(name string, paths Paths) *Group {
	paths = maps.Clone(paths)
	maps.DeleteFunc(paths, func(_, dir string) bool { return filepath.Base(dir) != name || !isGroup(dir) })
	if len(paths) == 0 {
		return nil
	}
	return &Group{paths: paths}
}

// Paths returns the directories of the group, for Open.
func (g *Group) Paths() Paths {
	if g == nil {
		return nil
	}
	return maps.Clone(g.paths)
}

// dir returns the directory in one hierarchy, or "".
func (g *Group) dir(key string) string {
	if g == nil {
		return ""
	}
	return g.paths[key]
}

func (g *Group) dirsV1() (dirs []string) {
	for _, key := range controllersV1 {
		if dir := g.dir(key); dir != "" && !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// ErrFrozen is returned by Start while the group is frozen.
var ErrFrozen = errors.New("the cgroup is frozen")

// Start is like syscall.ForkExec, but the child is in the group from its first instruction. If the
// kernel does not allow that, Start logs the reason and starts the child anyway. attr.Sys must not
// be nil.
func (g *Group) Start(path string, argv []string, attr *syscall.ProcAttr, log *slog.Logger) (int, error) {
	if g == nil {
		return syscall.ForkExec(path, argv, attr)
	}
	g.mu.Lock()
	frozen := g.frozen
	g.mu.Unlock()
	if frozen {
		return 0, ErrFrozen
	}
	// In v1 a single thread can change groups, and a child inherits those of the forking thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := g.moveThread(g.paths); err != nil {
		log.Warn("could not enter the job's cgroup; its CPU and memory may not be limited", "error", err)
	}
	defer func() {
		if err := g.moveThread(g.home); err != nil {
			log.Warn("could not leave the job's cgroup", "error", err)
		}
	}()
	if g.dir(Unified) == "" {
		return syscall.ForkExec(path, argv, attr)
	}
	pid, err := g.cloneInto(path, argv, *attr)
	if err == nil {
		return pid, nil
	}
	// Linux before 5.7 cannot clone into a group, or the program is at fault. A second try tells.
	log.Info("could not start the job in its cgroup; trying a fallback", "error", err)
	return g.visit(log, func() (int, error) { return syscall.ForkExec(path, argv, attr) })
}

// moveThread moves the calling thread, in the v1 hierarchies that the group uses.
func (g *Group) moveThread(to Paths) error {
	var errs []error
	for key := range g.paths {
		if key != Unified {
			errs = append(errs, cgroups.WriteFile(to[key], "tasks", "0"))
		}
	}
	return errors.Join(errs...)
}

func (g *Group) cloneInto(path string, argv []string, attr syscall.ProcAttr) (int, error) {
	dir, err := os.Open(g.dir(Unified))
	if err != nil {
		return 0, err
	}
	defer func() { _ = dir.Close() }() // only read
	sys := *attr.Sys
	sys.UseCgroupFD = true
	sys.CgroupFD = int(dir.Fd())
	attr.Sys = &sys
	return syscall.ForkExec(path, argv, &attr)
}

// visit calls fork while this whole process is in the v2 group.
func (g *Group) visit(log *slog.Logger, fork func() (int, error)) (int, error) {
	g.entering.Lock()
	defer g.entering.Unlock()
	g.mu.Lock()
	if g.frozen {
		g.mu.Unlock()
		return 0, ErrFrozen
	}
	g.inside = true
	g.mu.Unlock()
	var stuck error
	enterErr := cgroups.WriteCgroupProc(g.dir(Unified), os.Getpid())
	if enterErr != nil {
		log.Info("the job has no cgroup; its processes will be found by scanning /proc", "error", enterErr)
	}
	pid, err := fork()
	if enterErr == nil {
		if stuck = cgroups.WriteCgroupProc(g.home[Unified], os.Getpid()); stuck != nil {
			log.Warn("could not leave the job's cgroup, so it will not be killed or frozen as a whole", "error", stuck)
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inside = stuck != nil
	return pid, err
}

// Processes returns the processes in the group and its subgroups, except for the caller.
func (g *Group) Processes() []int {
	dir := g.dir(Unified)
	if v1 := g.dirsV1(); dir == "" && len(v1) > 0 {
		dir = v1[0]
	}
	if dir == "" {
		return nil
	}
	pids, _ := cgroups.GetAllPids(dir) // a removed group is empty
	// Processes in another PID namespace are listed as 0.
	return slices.DeleteFunc(pids, func(pid int) bool { return pid <= 0 || pid == os.Getpid() })
}

// CanKill reports whether Kill works, which needs cgroup v2 and Linux 5.14.
func (g *Group) CanKill() bool {
	if g.dir(Unified) == "" {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return !g.inside && has(g.dir(Unified), "cgroup.kill")
}

// Kill sends SIGKILL to all processes at once, even those that fork faster than they can be listed.
// It reports whether the kernel could do so.
func (g *Group) Kill() bool {
	if g.dir(Unified) == "" {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return !g.inside && cgroups.WriteFile(g.dir(Unified), "cgroup.kill", "1") == nil
}

// Freeze begins to freeze or thaw the group, and reports whether the kernel can. Unlike the
// library's freezer it does not wait, because the supervisor must remain responsive.
func (g *Group) Freeze(on bool) bool {
	if g.dir(Unified) == "" {
		return false
	}
	state := "0"
	if on {
		state = "1"
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.inside || cgroups.WriteFile(g.dir(Unified), "cgroup.freeze", state) != nil {
		return false
	}
	g.frozen = on
	return true
}

// Frozen reports whether no process in the group executes.
func (g *Group) Frozen() bool {
	n, err := fscommon.GetValueByKey(g.dir(Unified), "cgroup.events", "frozen")
	return err == nil && n == 1
}

// OOMKills returns how many of the group's processes the kernel has killed for lack of memory. ok
// is false if the group has no memory accounting.
func (g *Group) OOMKills() (n int, ok bool) {
	key, dir := g.memoryDir()
	file := "memory.events"
	if key != Unified {
		file = "memory.oom_control"
	}
	count, err := fscommon.GetValueByKey(dir, file, "oom_kill")
	return int(count), err == nil
}

// memoryDir returns the hierarchy and directory that account for the group's memory. dir is empty
// if there is none.
func (g *Group) memoryDir() (key, dir string) {
	if dir := g.dir("memory"); dir != "" {
		return "memory", dir
	}
	if dir := g.dir(Unified); dir != "" && has(dir, "memory.stat") {
		return Unified, dir
	}
	return Unified, ""
}

// Remove deletes the group, which must have no processes, and its parent if that is then empty.
func (g *Group) Remove() error {
	var errs []error
	for _, dir := range g.Paths() {
		errs = append(errs, cgroups.RemovePath(dir))
		if parent := filepath.Dir(dir); isParent(parent) {
			_ = unix.Rmdir(parent) // fails while other attempts run
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("remove cgroup: %w", err)
	}
	return nil
}

// Prune removes the empty groups below a parent whose names do not satisfy inUse. They remain when
// a supervisor is killed before it has recorded them, or when its records are deleted. systemd
// removes empty scopes itself.
func Prune(parent Parent, inUse func(name string) bool) {
	if parent.Name == "" {
		return
	}
	for _, base := range Detect(os.Getpid()).bases {
		dir := filepath.Join(base, parent.Name)
		entries, _ := os.ReadDir(dir) // usually it does not exist
		for _, e := range entries {
			if e.IsDir() && strings.HasPrefix(e.Name(), parentPrefix) && !inUse(e.Name()) {
				_ = unix.Rmdir(filepath.Join(dir, e.Name())) // fails if it has processes
			}
		}
		_ = unix.Rmdir(dir)
	}
}

// isRemoved reports whether err is from a group that is being removed.
func isRemoved(err error) bool { return errors.Is(err, unix.ENODEV) }
