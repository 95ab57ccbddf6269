// Package proc reads Linux's /proc file system.
//
// A process can exit at any time, and hides some of its files from other accounts. Functions
// without an error result treat a file that they cannot read as empty, as all files are on systems
// without /proc.
package proc

import (
	"os"
	"strconv"
	"strings"
)

// Dir is a directory of /proc, usually that of a process. Tests may use any directory.
type Dir string

// The directories of the machine, of this process and of the calling thread.
const (
	Root   Dir = "/proc"
	Self   Dir = "/proc/self"
	Thread Dir = "/proc/thread-self"
)

// Executable is a path of the running program that stays valid when its file is replaced.
const Executable = "/proc/self/exe"

// FDPath returns a path that leads to one of this process's open files.
func FDPath[FD int | uintptr](fd FD) string { return Self.Path("fd/" + strconv.Itoa(int(fd))) }

// Of returns the directory of a process.
func Of(pid int) Dir { return Root.Of(pid) }

// Of returns the directory of a process below the root directory d.
func (d Dir) Of(pid int) Dir { return Dir(d.Path(strconv.Itoa(pid))) }

// Path returns the path of a file in d.
func (d Dir) Path(name string) string { return string(d) + "/" + name }

// Read returns the content of a file.
func (d Dir) Read(name string) string {
	data, _ := os.ReadFile(d.Path(name))
	return string(data)
}

// Link returns the target of a link. It does not access the target's file system.
func (d Dir) Link(name string) string {
	target, _ := os.Readlink(d.Path(name))
	return target
}

// Numbers parses a file with a name and a final number on each line, such as meminfo, vmstat, or a
// process's status and io. Names lose their colon, and sizes in kB become bytes.
func (d Dir) Numbers(name string) map[string]int64 {
	numbers := map[string]int64{}
	for line := range strings.Lines(d.Read(name)) {
		line, kib := strings.CutSuffix(strings.TrimSpace(line), " kB")
		first := strings.IndexAny(line, ": \t")
		last := strings.LastIndexAny(line, ": \t")
		n, err := strconv.ParseInt(line[last+1:], 10, 64)
		if first < 0 || err != nil {
			continue
		}
		if kib {
			n <<= 10
		}
		numbers[line[:first]] = n
	}
	return numbers
}
