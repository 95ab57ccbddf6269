package proc

import (
	"os"
	"strconv"
	"strings"
	"syscall"
)

// Args returns a process's command line. Zombies and kernel threads have none.
func (d Dir) Args() []string { return d.list("cmdline") }

// Environ returns the environment with which a process was started.
func (d Dir) Environ() []string { return d.list("environ") }

func (d Dir) list(name string) []string {
	text := d.Read(name)
	if text == "" {
		return nil
	}
	return strings.Split(strings.TrimSuffix(text, "\x00"), "\x00")
}

// Getenv returns a variable of Environ, or "" if it is unset.
func (d Dir) Getenv(name string) string {
	_, rest, _ := strings.Cut("\x00"+d.Read("environ"), "\x00"+name+"=")
	value, _, _ := strings.Cut(rest, "\x00")
	return value
}

// Status is the content of a process's status file.
type Status string

// Status reads a process's status file.
func (d Dir) Status() Status { return Status(d.Read("status")) }

// Field returns the value of a field, or "".
func (s Status) Field(name string) string {
	_, rest, _ := strings.Cut("\n"+string(s), "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(value)
}

// Signals returns the value of a field such as SigCgt.
func (s Status) Signals(name string) Signals {
	mask, _ := strconv.ParseUint(s.Field(name), 16, 64) // empty if the field is missing
	return Signals(mask)
}

// Signals is a set of signals.
type Signals uint64

// Has reports whether sig is in the set.
func (s Signals) Has(sig syscall.Signal) bool { return sig > 0 && s&(1<<(sig-1)) != 0 }

// File is a file that a process has open.
type File struct {
	Path   string // leads to the file even if it was deleted, and ends in the descriptor's number
	Target string // its name, such as "/tmp/a (deleted)" or "socket:[12]"; empty if unreadable
}

// Files returns a process's open files. It does not access their file systems.
func (d Dir) Files() (files []File) {
	entries, _ := os.ReadDir(d.Path("fd"))
	for _, e := range entries {
		name := "fd/" + e.Name()
		files = append(files, File{Path: d.Path(name), Target: d.Link(name)})
	}
	return files
}

// Writable reports whether the file is open for writing, which the link's permissions show.
func (f File) Writable() bool {
	link, err := os.Lstat(f.Path)
	return err == nil && link.Mode()&0o200 != 0
}

// OOMScore returns a process's adjustment of the order in which the kernel kills for lack of
// memory.
func (d Dir) OOMScore() int {
	score, _ := strconv.Atoi(strings.TrimSpace(d.Read("oom_score_adj")))
	return score
}

// SetOOMScore changes the value that OOMScore returns.
func (d Dir) SetOOMScore(score int) error {
	return os.WriteFile(d.Path("oom_score_adj"), []byte(strconv.Itoa(score)), 0)
}

// Children returns the PIDs of a process's children. It may miss some while others exit.
func (d Dir) Children() (pids []int) {
	threads, _ := os.ReadDir(d.Path("task"))
	for _, thread := range threads {
		for field := range strings.FieldsSeq(d.Read("task/" + thread.Name() + "/children")) {
			if pid, err := strconv.Atoi(field); err == nil {
				pids = append(pids, pid)
			}
		}
	}
	return pids
}
