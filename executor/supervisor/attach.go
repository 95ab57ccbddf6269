package supervisor

import (
	"context"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// Variables a supervisor is started with. The nonce lies in the environment, which only the same user can read, and
// never in the arguments, which everybody can.
const (
	nonceVar = "CVLAB_SUPERVISOR_NONCE"
	readyVar = "CVLAB_SUPERVISOR_READY_FD"
	lockVar  = "CVLAB_SUPERVISOR_LOCK_FD"
	leaseVar = "CVLAB_SUPERVISOR_LEASE_START_NS"
	markVar  = "CVLAB_PROCESS_MARK"
	// idleVar shortens idleLimit for tests.
	idleVar = "CVLAB_TEST_IDLE"
)

// Attach finds the living supervisor of a record and gives a handle on it (a pidfd, readable once it has ended; close it).
// A process counts only if number, start time and nonce agree, and it is looked at after it was pinned.
func Attach(l Life) (*os.File, error) {
	fd, err := pin(l.Supervisor)
	if err != nil {
		return nil, fmt.Errorf("attach to supervisor %d: %w", l.Supervisor.PID, err)
	}
	f := os.NewFile(uintptr(fd), "pidfd")
	if !hasEnv(l.Supervisor.PID, nonceVar+"="+l.Nonce) {
		f.Close()
		return nil, fmt.Errorf("attach to supervisor %d: the PID belongs to another process", l.Supervisor.PID)
	}
	return f, nil
}

// WaitProcess returns when the process behind the pidfd has ended, or with the context's error. It costs no thread.
func WaitProcess(ctx context.Context, pidfd *os.File) error {
	conn, err := pidfd.SyscallConn()
	if err != nil {
		return fmt.Errorf("wait for supervisor: %w", err)
	}
	_ = pidfd.SetReadDeadline(time.Time{}) // an earlier wait may have been called off
	stop := context.AfterFunc(ctx, func() { _ = pidfd.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	err = conn.Read(func(fd uintptr) bool {
		p := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		n, err := unix.Poll(p, 0)
		return err == nil && n > 0
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return fmt.Errorf("wait for supervisor: %w", err)
	}
	return nil
}

// SignalProcess sends a signal to the process behind the pidfd.
func SignalProcess(pidfd *os.File, sig unix.Signal) error {
	return fsutil.WithFD(pidfd, func(fd int) error { return unix.PidfdSendSignal(fd, sig, nil, 0) })
}

// SignalSupervisor sends a signal to the living supervisor of a record, also where the kernel gives no handle on it.
func SignalSupervisor(l Life, sig unix.Signal) error {
	if !hasEnv(l.Supervisor.PID, nonceVar+"="+l.Nonce) {
		return fmt.Errorf("signal supervisor %d: %w", l.Supervisor.PID, unix.ESRCH)
	}
	if err := signalProc(l.Supervisor, sig); err != nil {
		return fmt.Errorf("signal supervisor %d: %w", l.Supervisor.PID, err)
	}
	return nil
}

// Sweep kills whatever a lost supervisor left behind, and returns when a look at the whole machine finds nothing more.
// The job's main process dies with its supervisor by itself; its descendants are found by their cgroup and by the mark in
// their environment. It must be called only for records of this boot whose lock is free.
func Sweep(ctx context.Context, dir string, rec Record) error {
	mark := markVar + "=" + Mark(rec.Nonce)
	g := openGroup(dir, rec)
	// killed tracks processes until they have exited, because the kernel drops their environment,
	// and with it the mark, before it releases their memory and devices.
	killed := map[Proc]bool{}
	for pause := time.Millisecond; ; pause = min(2*pause, 100*time.Millisecond) {
		found := len(g.Processes())
		killGroup(g)
		for _, s := range proc.All() {
			if !killed[s.ID] && !hasEnv(s.PID, mark) {
				continue
			}
			killed[s.ID] = true
			found++
			_ = signalProc(s.ID, unix.SIGKILL) // gone already, or found again in the next look
		}
		if found == 0 {
			_ = g.Remove() // no process is left, which is what the caller needs to know
			return nil
		}
		if err := backoff.Sleep(ctx, pause); err != nil {
			return fmt.Errorf("kill the processes of a lost supervisor: %d processes remain: %w", found, err)
		}
	}
}
