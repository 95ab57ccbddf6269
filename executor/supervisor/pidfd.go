package supervisor

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Linux supports process handles (pidfds) since 5.1 and 5.3. On older kernels, a process is
// signaled by PID right after its start time is checked.

// signalProc signals exactly this process. It verifies the process after pinning it with a pidfd,
// so it never signals another process that has reused the PID. It returns ESRCH if the process has
// exited.
func signalProc(p Proc, sig unix.Signal) error {
	fd, err := pin(p)
	if errors.Is(err, unix.ENOSYS) {
		if s, err := p.Dir().Stat(); err != nil || s.Start != p.Start {
			return unix.ESRCH
		}
		return unix.Kill(p.PID, sig)
	}
	if err != nil {
		return err
	}
	err = unix.PidfdSendSignal(fd, sig, nil, 0)
	if errors.Is(err, unix.ENOSYS) {
		err = unix.Kill(p.PID, sig)
	}
	return errors.Join(err, unix.Close(fd))
}

// pin opens a pidfd for p. It returns ESRCH if the process has exited, and ENOSYS if the kernel has
// no pidfds.
func pin(p Proc) (int, error) {
	fd, err := openHandle(p.PID)
	if err != nil {
		return -1, err
	}
	if s, err := p.Dir().Stat(); err != nil || s.Start != p.Start {
		return -1, errors.Join(unix.ESRCH, unix.Close(fd))
	}
	return fd, nil
}

// openHandle returns a nonblocking pidfd that Go's poller can wait on. It uses fcntl, because the
// flag for that was added only in Linux 5.10.
func openHandle(pid int) (int, error) {
	fd, err := unix.PidfdOpen(pid, 0)
	// Some containers return EPERM for unknown calls.
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) {
		return -1, unix.ENOSYS
	}
	if err != nil {
		return -1, err
	}
	if err := unix.SetNonblock(fd, true); err != nil {
		return -1, errors.Join(err, unix.Close(fd))
	}
	return fd, nil
}

// HasHandles reports whether this kernel supports pidfds.
func HasHandles() bool {
	f := handleOf(os.Getpid())
	if f == nil {
		return false
	}
	f.Close()
	return true
}

// handleOf returns a pidfd for a child that has not been reaped, so its PID cannot have been
// reused. It returns nil if no pidfd is available.
func handleOf(child int) *os.File {
	fd, err := openHandle(child)
	if err != nil {
		return nil
	}
	return os.NewFile(uintptr(fd), "pidfd")
}
