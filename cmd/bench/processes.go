package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// usageOf is what a process has used and holds.
type usageOf struct {
	cpu      time.Duration // user and system
	children time.Duration // the same, of those of its children that have ended
	rss      float64       // MB of 10^6 bytes
	own      float64       // see ownMemory; only measureFamily fills it
	parent   int
}

// ticks is the kernel's USER_HZ: 100 a second on every Linux that Go runs on.
const ticks = 100

// measureProcess reads /proc/PID/stat.
func measureProcess(pid int) (usageOf, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return usageOf{}, fmt.Errorf("measure process: %w", err)
	}
	return parseStat(string(text), os.Getpagesize())
}

// measureFamily is measureProcess with the time of the children that still run: a supervisor takes one short job after the other.
func measureFamily(pid int) (usageOf, error) {
	all, err := measureProcess(pid)
	if err == nil {
		all.own, err = ownMemory(pid)
	}
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is right
	for _, name := range files {
		text, readErr := os.ReadFile(name) // it may have ended
		if u, parseErr := parseStat(string(text), os.Getpagesize()); readErr == nil && parseErr == nil && u.parent == pid {
			all.children += u.cpu + u.children
		}
	}
	return all, err
}

// ownMemory is how much of a process's resident memory is not a mapped file, in MB of 10^6 bytes. The rest is the program and the log in the
// page cache, which processes share and the kernel can take back.
func ownMemory(pid int) (float64, error) {
	sizes, err := statusSizes(pid, "RssAnon")
	return sizes[0], err
}

// measureMemory gives how much a process has resident, and had at most, in MB of 10^6 bytes.
func measureMemory(pid int) (now, most float64, err error) {
	sizes, err := statusSizes(pid, "VmRSS", "VmHWM")
	return sizes[0], sizes[1], err
}

// statusSizes reads lines of /proc/PID/status, as MB of 10^6 bytes.
func statusSizes(pid int, names ...string) ([]float64, error) {
	sizes := make([]float64, len(names))
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return sizes, fmt.Errorf("measure process: %w", err)
	}
	for i, name := range names {
		_, rest, _ := strings.Cut(string(text), "\n"+name+":")
		if _, err := fmt.Sscan(rest, &sizes[i]); err != nil {
			return sizes, fmt.Errorf("measure process: no memory size for PID %d", pid)
		}
		sizes[i] *= 1024 / 1e6
	}
	return sizes, nil
}

// parseStat takes the CPU time and the resident set out of a stat line. The name of the program, in brackets, may hold
// anything, brackets too.
func parseStat(text string, pageSize int) (usageOf, error) {
	_, rest, found := cutLast(text, ")")
	f := strings.Fields(rest)
	if !found || len(f) < 22 {
		return usageOf{}, fmt.Errorf("measure process: invalid stat line %q", text)
	}
	var n [6]uint64
	for i, at := range []int{11, 12, 13, 14, 21, 1} { // fields 14 to 17, 24 and 4, counted from 1 and from the PID
		var err error
		if n[i], err = strconv.ParseUint(f[at], 10, 64); err != nil {
			return usageOf{}, fmt.Errorf("measure process: %w", err)
		}
	}
	return usageOf{
		cpu: time.Duration(n[0]+n[1]) * time.Second / ticks, children: time.Duration(n[2]+n[3]) * time.Second / ticks, rss: float64(n[4]) * float64(pageSize) / 1e6,
		parent: int(n[5]),
	}, nil
}

func cutLast(s, sep string) (before, after string, found bool) {
	i := strings.LastIndex(s, sep)
	if i < 0 {
		return s, "", false
	}
	return s[:i], s[i+len(sep):], true
}

// between gives a random duration, so that a measurement cannot fall into step with a timer of the thing measured.
func between(low, high time.Duration) time.Duration { return low + rand.N(high-low) }
