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

// Process is a program of this machine that runs a node, or holds the port that one wants.
type Process struct {
	UID int
	// PID and what follows are only known to root and to the program's own account.
	PID int
	// Dir is its data directory, "" if it is no node.
	Dir string
	// Args are the words that it was started with, in the directory Cwd.
	Args []string
	Cwd  string
	// Unit is the unit of systemd that keeps it running, "" for none; a user's own if UserUnit.
	Unit     string
	UserUnit bool
}

// FindProcess gives the process of the node that runs on a data directory, nil for none.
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

// Listening gives the process that listens on a TCP port of this machine, nil for none.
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

// listener finds who listens on a port in the text of /proc/net/tcp.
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

// unitOf finds cvlab's unit in the text of /proc/PID/cgroup. On a machine whose homes are shared its name has the machine's in it.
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
