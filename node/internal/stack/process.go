// Package stack lists the processes of an attempt and reads their Python stacks, with py-spy or
// with the faulthandler that prepare's cvlab_hooks/stacks.py registers. It also reads the counters
// of their DataLoaders.
package stack

import (
	"cmp"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/container"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/ui/api"
)

// Process is a live process.
type Process struct{ proc.Stat }

// Table is a snapshot of the machine's processes, by parent, each list in the order of their start.
type Table map[int][]Process

// ReadTable reads the processes from /proc.
func ReadTable() Table {
	t := Table{}
	for _, s := range proc.All() {
		t[s.Parent] = append(t[s.Parent], Process{s})
	}
	for _, children := range t {
		slices.SortFunc(children, func(a, b Process) int {
			return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.PID, b.PID))
		})
	}
	return t
}

func readProcess(pid int) (Process, bool) {
	s, err := proc.Of(pid).Stat()
	return Process{s}, err == nil && !s.Exited()
}

// Job returns the processes of an attempt's program, parents first. It omits users' sessions and
// the helpers that libraries start, whose activity says nothing about the program's.
func (t Table) Job(rec supervisor.Record, life supervisor.Life) []Process {
	queue := slices.Clone(t[life.Supervisor.PID])
	if (rec.Container != nil && rec.Container.Runtime.Kind == container.Docker) || t.runsDocker(life.Supervisor.PID) {
		// Its processes descend from the Docker daemon.
		mark := supervisor.Mark(life.Nonce)
		for _, children := range t {
			for _, p := range children {
				if p.Dir().Getenv(supervisor.MarkVariable) == mark {
					queue = append(queue, p)
				}
			}
		}
		slices.SortStableFunc(queue, func(a, b Process) int { return cmp.Compare(a.Start, b.Start) })
	}
	var job []Process
	seen := map[int]bool{life.Supervisor.PID: true}
	for ; len(queue) > 0; queue = queue[1:] {
		p := queue[0]
		if seen[p.PID] {
			continue
		}
		seen[p.PID] = true
		if !p.isHelper() && !supervisor.InSession(life, p.PID) {
			job, queue = append(job, p), append(queue, t[p.PID]...)
		}
	}
	return job
}

// runsDocker reports whether a Docker client descends from a process.
func (t Table) runsDocker(pid int) bool {
	return slices.ContainsFunc(t[pid], func(p Process) bool { return p.Name == "docker" || (p.PID != pid && t.runsDocker(p.PID)) })
}

// isHelper reports whether p is multiprocessing's resource tracker, or the W&B service, which keeps
// writing system metrics while the training hangs. "wandb agent" runs trainings and is no helper.
func (p Process) isHelper() bool {
	if strings.HasPrefix(p.Name, "wandb-") || strings.HasPrefix(p.Name, "wandb_internal") {
		return true
	}
	line := p.Dir().Read("cmdline")
	return strings.Contains(line, "\x00wandb\x00service\x00") ||
		strings.Contains(line, "\x00from multiprocessing.resource_tracker import main")
}

// args returns the command line, with an empty program name if the process has exited.
func (p Process) args() []string {
	if args := p.Dir().Args(); args != nil {
		return args
	}
	return []string{""}
}

// command returns the program and its script or module. Other arguments may be secret.
func command(name string, args []string) string {
	for i, arg := range args[1:] {
		switch {
		case arg == "-c":
			return name + " -c"
		case arg == "-m" && i+2 < len(args):
			return name + " -m " + args[i+2]
		case strings.HasSuffix(arg, ".py") && !strings.HasPrefix(arg, "-"):
			return name + " " + filepath.Base(arg)
		}
	}
	return name
}

// State returns the state of the main thread as one of api's Process constants, and the file that
// it is blocked on, if known.
func (p Process) State() (state, file string) {
	switch p.Stat.State {
	case 'R':
		return api.ProcessRunning, ""
	case 'T', 't':
		return api.ProcessStopped, ""
	}
	if fields := strings.Fields(p.Dir().Read("syscall")); len(fields) > 1 {
		call, err1 := strconv.Atoi(fields[0])
		fd, err2 := strconv.ParseUint(fields[1], 0, 64)
		if err1 == nil && err2 == nil {
			switch call {
			case unix.SYS_READ, unix.SYS_PREAD64, unix.SYS_READV, unix.SYS_PREADV, unix.SYS_GETDENTS64,
				unix.SYS_WRITE, unix.SYS_PWRITE64, unix.SYS_WRITEV, unix.SYS_FSYNC, unix.SYS_FDATASYNC:
				if file := p.Dir().Link("fd/" + strconv.FormatUint(fd, 10)); filepath.IsAbs(file) && !strings.HasPrefix(file, "/dev/") {
					return api.ProcessWaitsForFile, file
				}
			case unix.SYS_OPENAT, unix.SYS_STATX:
				return api.ProcessWaitsForFile, ""
			}
		}
	}
	// Page faults have no system call, and an ordinary user's node may not read it.
	wchan := p.Dir().Read("wchan")
	for _, function := range []string{"request_wait_answer", "rpc_wait", "nfs_", "folio_wait", "wait_on_page", "io_schedule"} {
		if strings.Contains(wchan, function) {
			return api.ProcessWaitsForFile, ""
		}
	}
	if p.Stat.State == 'D' {
		return api.ProcessBlocked, ""
	}
	return api.ProcessSleeping, ""
}
