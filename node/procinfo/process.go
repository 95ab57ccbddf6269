// Package procinfo finds the local process that runs a node or listens on a port.
package procinfo

import (
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/node/datadir"
)

// Process is a local process that runs a node or holds a port that a node needs.
type Process struct {
	UID int
	// PID and the following fields are available only to root and to the process's own account.
	PID int
	// Dir is the process's data directory, or "" if it is not a node.
	Dir string
	// Args holds the process's arguments, and Cwd its working directory.
	Args []string
	Cwd  string
	// Unit is the systemd unit that manages the process, or "". UserUnit is set if it is a user
	// unit.
	Unit     string
	UserUnit bool
}

// FindProcess returns the process of the node that runs on a data directory, or nil.
func FindProcess(dataDir string) *Process {
	if !datadir.Locked(dataDir) {
		return nil
	}
	r, err := datadir.ReadRunning(dataDir)
	if err != nil {
		return nil
	}
	p := Read(r.PID)
	if p != nil {
		p.Dir = dataDir
	}
	return p
}

// Listening returns the process that listens on a local TCP port, or nil.
func Listening(port int) *Process {
	for _, l := range proc.Self.TCPListeners() {
		if int(l.Addr.Port()) != port {
			continue
		}
		for _, pid := range proc.PIDs() {
			if !slices.ContainsFunc(proc.Of(pid).Files(), l.Is) {
				continue
			}
			if p := Read(pid); p != nil {
				p.Dir = dataDirOf(pid)
				return p
			}
		}
		return &Process{UID: l.UID}
	}
	return nil
}

// Read describes the process with the given ID, or returns nil if there is none.
func Read(pid int) *Process {
	dir := proc.Of(pid)
	uid, exists := dir.UID()
	if !exists {
		return nil
	}
	p := &Process{UID: uid, PID: pid, Args: dir.Args(), Cwd: dir.Link("cwd")}
	p.Unit, p.UserUnit = unitOf(dir.Read("cgroup"))
	return p
}

// dataDirOf finds the data directory of a process by the lock that it holds.
func dataDirOf(pid int) string {
	for _, f := range proc.Of(pid).Files() {
		if filepath.Base(f.Target) != "lock" {
			continue
		}
		if r, err := datadir.ReadRunning(filepath.Dir(f.Target)); err == nil && r.PID == pid {
			return filepath.Dir(f.Target)
		}
	}
	return ""
}

// unitOf finds cvlab's unit in the contents of /proc/PID/cgroup. With shared home directories, the
// unit name includes the machine's name.
func unitOf(groups string) (unit string, user bool) {
	for line := range strings.Lines(groups) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) < 3 || (f[1] != "" && f[1] != "name=systemd") {
			continue
		}
		for dir := f[2]; dir != "/" && dir != "."; dir = path.Dir(dir) {
			if name := path.Base(dir); strings.HasPrefix(name, "cvlab") && strings.HasSuffix(name, ".service") {
				return name, strings.Contains(dir, "/user@")
			}
		}
	}
	return "", false
}
