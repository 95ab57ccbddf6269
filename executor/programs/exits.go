package programs

import (
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// exits gets the exit statuses of processes that are not the caller's children. Since Linux 6.15, a
// pidfd keeps the status. Earlier kernels only have process events.
type exits struct {
	hasPidfds bool
	wake      chan struct{} // signals that a status has arrived
	watched   sync.Map      // *exit by PID
	readers   sync.WaitGroup
	subscribe sync.Once
	events    *events // nil if they are not needed or not available
}

// exit receives the status of one process.
type exit struct {
	status chan unix.WaitStatus // nil if none will come
	stop   func()
}

func newExits() *exits {
	var major, minor int
	_, _ = fmt.Sscanf(proc.Root.Read("sys/kernel/osrelease"), "%d.%d", &major, &minor) // or it counts as old
	isRecent := major > 6 || (major == 6 && minor >= 15)
	fd, err := unix.PidfdOpen(os.Getpid(), unix.PIDFD_NONBLOCK) // a sandbox may refuse
	return &exits{hasPidfds: err == nil && unix.Close(fd) == nil && isRecent, wake: make(chan struct{}, 1)}
}

// watch begins to wait for a running process.
func (e *exits) watch(pid int) *exit {
	x := &exit{status: make(chan unix.WaitStatus, 1), stop: func() { e.watched.Delete(pid) }}
	e.watched.Store(pid, x)
	if e.hasPidfds {
		fd, err := unix.PidfdOpen(pid, unix.PIDFD_NONBLOCK)
		if err != nil {
			return &exit{stop: x.stop}
		}
		pidfd := os.NewFile(uintptr(fd), "pidfd")
		x.stop = func() {
			e.watched.Delete(pid)
			pidfd.Close()
		}
		e.readers.Go(func() { e.await(pid, pidfd) })
		return x
	}
	e.subscribe.Do(func() {
		if e.events = openEvents(); e.events != nil {
			e.readers.Go(func() { e.events.read(e.report) })
		}
	})
	if e.events == nil {
		return &exit{stop: x.stop}
	}
	return x
}

// await reports the status of a process once its parent has collected it.
func (e *exits) await(pid int, pidfd *os.File) {
	conn, err := pidfd.SyscallConn()
	if err != nil {
		return
	}
	var info unix.PidfdInfo
	err = conn.Read(func(fd uintptr) bool {
		info.Mask = unix.PIDFD_INFO_EXIT
		return unix.IoctlPidfdInfo(int(fd), &info) == nil && info.Mask&unix.PIDFD_INFO_EXIT != 0
	})
	if err == nil {
		e.report(pid, unix.WaitStatus(info.Exit_code))
	}
}

func (e *exits) report(pid int, status unix.WaitStatus) {
	value, _ := e.watched.LoadAndDelete(pid)
	if x, ok := value.(*exit); ok {
		x.status <- status
		chans.Notify(e.wake)
	}
}

func (e *exits) close() {
	if e.events != nil {
		e.events.close()
	}
	e.readers.Wait()
}

// wait returns the fields Code and Signal for a process that is gone.
func (x *exit) wait() (code, signal int) {
	if x.status == nil {
		return Unknown, 0
	}
	select {
	case status := <-x.status:
		if status.Signaled() {
			return 128 + int(status.Signal()), int(status.Signal())
		}
		return status.ExitStatus(), 0
	case <-time.After(time.Second): // the event was lost
		return Unknown, 0
	}
}
