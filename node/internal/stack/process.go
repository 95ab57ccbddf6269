// Package stack lists the processes of an attempt and reads their Python stacks, with py-spy or
// with the faulthandler that prepare's cvlab_hooks/stacks.py registers. It also reads the counters
// of their DataLoaders.
package stack

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/container"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/ui/api"
)

// Process is a live process.
type Process struct {
	PID, Parent int
	Name        string // at most 15 bytes
	start       uint64 // in clock ticks since boot
	state       byte
}

// Table is a snapshot of the machine's processes, by parent, each list in the order of their start.
type Table map[int][]Process

// ReadTable reads the processes from /proc.
func ReadTable() Table {
	t := Table{}
	entries, _ := os.ReadDir("/proc") // without /proc there are no processes to inspect
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			if p, ok := readProcess(pid); ok {
				t[p.Parent] = append(t[p.Parent], p)
			}
		}
	}
	for _, children := range t {
		slices.SortFunc(children, func(a, b Process) int {
			return cmp.Or(cmp.Compare(a.start, b.start), cmp.Compare(a.PID, b.PID))
		})
	}
	return t
}

func readProcess(pid int) (Process, bool) {
	stat := Process{PID: pid}.Read("stat")
	// The name may contain any byte.
	open, end := strings.IndexByte(stat, '('), strings.LastIndexByte(stat, ')')
	fields := strings.Fields(stat[end+1:])
	if open < 0 || end < open || len(fields) < 20 || fields[0] == "Z" || fields[0] == "X" {
		return Process{}, false
	}
	parent, err1 := strconv.Atoi(fields[1])
	start, err2 := strconv.ParseUint(fields[19], 10, 64)
	return Process{PID: pid, Parent: parent, Name: stat[open+1 : end], start: start, state: fields[0][0]}, err1 == nil && err2 == nil
}

// Job returns the processes of an attempt's program, parents first. It omits users' sessions and
// the helpers that libraries start, whose activity says nothing about the program's.
func (t Table) Job(rec supervisor.Record, life supervisor.Life) []Process {
	queue := slices.Clone(t[life.Supervisor.PID])
	if rec.Container != nil && rec.Container.Runtime.Kind == container.Docker {
		// Its processes descend from the Docker daemon.
		mark := supervisor.Mark(life.Nonce)
		for _, children := range t {
			for _, p := range children {
				if p.variable(supervisor.MarkVariable) == mark {
					queue = append(queue, p)
				}
			}
		}
		slices.SortStableFunc(queue, func(a, b Process) int { return cmp.Compare(a.start, b.start) })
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

// isHelper reports whether p is multiprocessing's resource tracker, or the W&B service, which keeps
// writing system metrics while the training hangs. "wandb agent" runs trainings and is no helper.
func (p Process) isHelper() bool {
	if strings.HasPrefix(p.Name, "wandb-") || strings.HasPrefix(p.Name, "wandb_internal") {
		return true
	}
	line := p.Read("cmdline")
	return strings.Contains(line, "\x00wandb\x00service\x00") ||
		strings.Contains(line, "\x00from multiprocessing.resource_tracker import main")
}

func (p Process) path(name string) string { return "/proc/" + strconv.Itoa(p.PID) + "/" + name }

// Read returns a file of the process's directory in /proc, or "" if it is unreadable.
func (p Process) Read(name string) string {
	data, err := os.ReadFile(p.path(name))
	if err != nil {
		return ""
	}
	return string(data)
}

// link returns the target of a link in /proc, or "". It does not access the target's file system.
func (p Process) link(name string) string {
	target, _ := os.Readlink(p.path(name)) // the process may have exited
	return target
}

// Field returns the value of a "name: value" line of a file in /proc, or "".
func Field(text, name string) string {
	_, rest, _ := strings.Cut("\n"+text, "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(value)
}

// variable returns a variable of the process's initial environment.
func (p Process) variable(name string) string {
	_, rest, _ := strings.Cut("\x00"+p.Read("environ"), "\x00"+name+"=")
	value, _, _ := strings.Cut(rest, "\x00")
	return value
}

func (p Process) args() []string {
	return strings.Split(strings.TrimRight(p.Read("cmdline"), "\x00"), "\x00")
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
	switch p.state {
	case 'R':
		return api.ProcessRunning, ""
	case 'T', 't':
		return api.ProcessStopped, ""
	}
	if fields := strings.Fields(p.Read("syscall")); len(fields) > 1 {
		call, err1 := strconv.Atoi(fields[0])
		fd, err2 := strconv.ParseUint(fields[1], 0, 64)
		if err1 == nil && err2 == nil {
			switch call {
			case unix.SYS_READ, unix.SYS_PREAD64, unix.SYS_READV, unix.SYS_PREADV, unix.SYS_GETDENTS64,
				unix.SYS_WRITE, unix.SYS_PWRITE64, unix.SYS_WRITEV, unix.SYS_FSYNC, unix.SYS_FDATASYNC:
				if file := p.link("fd/" + strconv.FormatUint(fd, 10)); filepath.IsAbs(file) && !strings.HasPrefix(file, "/dev/") {
					return api.ProcessWaitsForFile, file
				}
			case unix.SYS_OPENAT, unix.SYS_STATX:
				return api.ProcessWaitsForFile, ""
			}
		}
	}
	// Page faults have no system call, and an ordinary user's node may not read it.
	wchan := p.Read("wchan")
	for _, function := range []string{"request_wait_answer", "rpc_wait", "nfs_", "folio_wait", "wait_on_page", "io_schedule"} {
		if strings.Contains(wchan, function) {
			return api.ProcessWaitsForFile, ""
		}
	}
	if p.state == 'D' {
		return api.ProcessBlocked, ""
	}
	return api.ProcessSleeping, ""
}
