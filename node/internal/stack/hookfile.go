package stack

import (
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// The kinds of anonymous file that cvlab_hooks/stacks.py creates.
const (
	dumpFile   = "stack"
	loaderFile = "loader"
)

// isHookFile reports whether target, the link of a descriptor in /proc, is a file that the hooks
// created for that descriptor.
func isHookFile(kind, target, fd string) bool {
	name := "cvlab-" + kind + "-" + fd
	return target == "/memfd:"+name+" (deleted)" ||
		(strings.HasPrefix(target, "/dev/shm/"+name+".") && strings.HasSuffix(target, " (deleted)"))
}

// hookDescriptors returns the descriptors of the process's files of a kind.
func (p Process) hookDescriptors(kind string) (fds []string) {
	const most = 4 // it has its own file, and may have inherited some
	for _, f := range p.Dir().Files() {
		if fd := filepath.Base(f.Path); len(fds) < most && isHookFile(kind, f.Target, fd) {
			fds = append(fds, fd)
		}
	}
	return fds
}

// openHookFile opens one of hookDescriptors. The process controls its descriptors, so the file is
// pinned before its name is checked, and opened as the run's account.
func (p Process) openHookFile(kind, fd string, flag int, as *account.Account) (f *os.File, err error) {
	pinned, err := os.OpenFile(p.Dir().Path("fd/"+fd), unix.O_PATH, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = pinned.Close() }()
	path := proc.FDPath(pinned.Fd())
	if target, err := os.Readlink(path); err != nil || !isHookFile(kind, target, fd) {
		return nil, errNoHandler
	}
	if info, err := pinned.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, errNoHandler
	}
	if denied := as.Do(func() { f, err = os.OpenFile(path, flag|unix.O_NONBLOCK, 0) }); denied != nil {
		return nil, denied
	}
	return f, err
}
