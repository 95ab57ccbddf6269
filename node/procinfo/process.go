// Package procinfo finds the local process that runs a node or listens on a port.
package procinfo

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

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
	uid, inode := -1, ""
	for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		text, err := os.ReadFile(table)
		if err == nil && inode == "" {
			uid, inode = listener(string(text), port)
		}
	}
	if inode == "" {
		return nil
	}
	held, err := filepath.Glob("/proc/[0-9]*/fd/*")
	if err != nil {
		return &Process{UID: uid}
	}
	for _, fd := range held {
		if to, err := os.Readlink(fd); err != nil || to != "socket:["+inode+"]" {
			continue
		}
		pid, err := strconv.Atoi(strings.Split(fd, "/")[2])
		if err != nil {
			continue
		}
		if p := Read(pid); p != nil {
			p.Dir = dataDirOf(pid)
			return p
		}
	}
	return &Process{UID: uid}
}

// listener finds the socket that listens on a port in the contents of /proc/net/tcp.
func listener(table string, port int) (uid int, inode string) {
	for line := range strings.Lines(table) {
		f := strings.Fields(line)
		if len(f) < 10 || f[3] != "0A" { // LISTEN
			continue
		}
		_, hexed, _ := strings.Cut(f[1], ":")
		b, err := hex.DecodeString(hexed)
		if err != nil || len(b) != 2 || int(b[0])<<8|int(b[1]) != port {
			continue
		}
		if uid, err = strconv.Atoi(f[7]); err == nil {
			return uid, f[9]
		}
	}
	return -1, ""
}

// Read describes the process with the given ID, or returns nil if there is none.
func Read(pid int) *Process {
	dir := fmt.Sprintf("/proc/%d", pid)
	info, err := os.Stat(dir)
	if err != nil {
		return nil
	}
	p := &Process{PID: pid}
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		p.UID = int(st.Uid)
	}
	if line, err := os.ReadFile(dir + "/cmdline"); err == nil {
		for word := range bytes.SplitSeq(bytes.TrimSuffix(line, []byte{0}), []byte{0}) {
			p.Args = append(p.Args, string(word))
		}
	}
	if cwd, err := os.Readlink(dir + "/cwd"); err == nil {
		p.Cwd = cwd
	}
	if groups, err := os.ReadFile(dir + "/cgroup"); err == nil {
		p.Unit, p.UserUnit = unitOf(string(groups))
	}
	return p
}

// dataDirOf finds the data directory of a process by the lock that it holds.
func dataDirOf(pid int) string {
	held, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	if err != nil {
		return ""
	}
	for _, fd := range held {
		to, err := os.Readlink(fd)
		if err != nil || filepath.Base(to) != "lock" {
			continue
		}
		if r, err := datadir.ReadRunning(filepath.Dir(to)); err == nil && r.PID == pid {
			return filepath.Dir(to)
		}
	}
	return ""
}

// unitOf finds cvlab's unit in the contents of /proc/PID/cgroup. With shared home directories, the
// unit name includes the machine's name.
func unitOf(groups string) (unit string, user bool) {
	for line := range strings.Lines(groups) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) < 3 || f[1] != "" && f[1] != "name=systemd" {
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
