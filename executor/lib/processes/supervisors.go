//go:build linux

package processes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// EndSupervisors stops the jobs left behind by nodes below dir. Supervisors outlive their nodes by
// design, and a job exits with its supervisor. They get SIGTERM first and SIGKILL after 5 s.
func EndSupervisors(dir string) error {
	began := time.Now()
	// Final cleanup; other contexts are done by now.
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return Until(ctx, "jobs to end", func() (done bool, err error) {
		pids := Supervisors(dir)
		signal := unix.SIGTERM
		if time.Since(began) > 5*time.Second {
			signal = unix.SIGKILL
		}
		for _, pid := range pids {
			err = errors.Join(err, SignalSupervisor(pid, dir, signal))
		}
		return len(pids) == 0, err
	})
}

// Supervisors finds the supervisors of attempts below dir by their command lines.
func Supervisors(dir string) []int {
	return slices.DeleteFunc(proc.PIDs(), func(pid int) bool { return !supervises(pid, dir) })
}

func supervises(pid int, dir string) bool {
	args := proc.Of(pid).Args()
	return len(args) > 2 && args[1] == "supervise" && strings.HasPrefix(args[2], dir+"/")
}

// SignalSupervisor signals a supervisor. It rechecks the process after opening a pidfd, so that it
// never signals a process that has reused the PID.
func SignalSupervisor(pid int, dir string, s syscall.Signal) error {
	fd, err := unix.PidfdOpen(pid, 0)
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("end job: %w", err)
	}
	defer unix.Close(fd)
	if !supervises(pid, dir) {
		return nil
	}
	if err := unix.PidfdSendSignal(fd, s, nil, 0); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("end job: %w", err)
	}
	return nil
}
