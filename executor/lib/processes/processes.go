//go:build linux

// Package processes runs nodes as local processes, for "cvlab dev", end-to-end tests and
// benchmarks.
package processes

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// Process is a started node process.
type Process struct {
	*exec.Cmd
	Ended chan struct{} // closed when the process has exited
	wait  sync.WaitGroup
}

// Start starts a command whose output is appended to the file log.
func Start(cmd *exec.Cmd, log string) (*Process, error) {
	out, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open the log of a node: %w", err)
	}
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, out
	// Use a separate process group, so that Ctrl-C reaches only this process, which then stops the
	// nodes gracefully.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start a node: %w", err)
	}
	p := &Process{Cmd: cmd, Ended: make(chan struct{})}
	p.wait.Go(func() { defer close(p.Ended); _ = cmd.Wait() }) // its log shows how it exited
	return p, nil
}

// HasEnded reports whether the process has exited. It is true for a process that was never started.
func (p *Process) HasEnded() bool {
	if p == nil {
		return true
	}
	select {
	case <-p.Ended:
		return true
	default:
		return false
	}
}

// Kill kills the node as a crash would, and waits for it to exit. Its jobs continue to run.
func (p *Process) Kill() error {
	if err := p.Process.Kill(); err != nil {
		return fmt.Errorf("kill a node: %w", err)
	}
	p.wait.Wait()
	return nil
}

// Stop sends SIGTERM to all processes, kills those that are still running when ctx is done, and
// waits for each.
func Stop(ctx context.Context, all ...*Process) {
	for _, p := range all {
		_ = p.Process.Signal(syscall.SIGTERM) // it may have exited already
	}
	for _, p := range all {
		select {
		case <-p.Ended:
		case <-ctx.Done():
			_ = p.Process.Kill()
		}
		p.wait.Wait()
	}
}

// Environment returns this process's environment without the user's own settings. In a cluster
// founded with it, experiments run as this process's account, because they work in directories that
// other accounts cannot access.
func Environment() []string {
	env := []string{"CVLAB_ACCOUNTS=node"}
	// Runs would get the developer's settings for proxies and libraries.
	omitted := regexp.MustCompile(`^((CVLAB|XDG|HF|TF|NCCL|CUDA|TORCH|PYTORCH|WANDB)_|\w+_NUM_THREADS=|(?i:https?|all)_(?i:proxy)=)`)
	for _, kv := range os.Environ() {
		if !omitted.MatchString(kv) {
			env = append(env, kv)
		}
	}
	return env
}

// FreeAddress finds a loopback port that is free for TCP and UDP, so that a killed node can restart
// on the same port. The port is below the kernel's ephemeral range, so no outgoing connection can
// take it meanwhile. No other call returns it for a minute, which leaves time for its node to
// start.
func FreeAddress() (string, error) {
	for range 1000 {
		addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(10_000+rand.N(22_000)))
		if unused(addr) && reserve(addr) == nil {
			return addr, nil
		}
	}
	return "", errors.New("find a free port: none is free for both TCP and UDP after 1000 tries")
}

// unused reports whether a port is free. It listens without SO_REUSEADDR, so that a connection in
// TIME_WAIT counts as a use of the port.
func unused(addr string) bool {
	strict := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) (err error) {
		controlErr := c.Control(func(fd uintptr) { err = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 0) })
		return errors.Join(controlErr, err)
	}}
	tcp, err := strict.Listen(context.Background(), "tcp", addr)
	if err != nil || tcp.Close() != nil {
		return false
	}
	udp, err := net.ListenPacket("udp", addr)
	return err == nil && udp.Close() == nil
}

// reserve leaves a connection in TIME_WAIT on the port. Servers set SO_REUSEADDR and can still
// listen there.
func reserve(addr string) error {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	client, err := net.Dial("tcp", addr)
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	server, err := listener.Accept()
	if err == nil {
		err = server.Close() // the side that closes first stays in TIME_WAIT
	}
	return errors.Join(err, client.Close(), listener.Close())
}

// Until waits for a condition, polling at a growing interval.
func Until(ctx context.Context, what string, holds func() (bool, error)) error {
	start := time.Now()
	for {
		ok, err := holds()
		if err == nil && !ok && backoff.Sleep(ctx, backoff.Interval(start)) != nil {
			err = context.Cause(ctx)
		}
		if err != nil {
			return fmt.Errorf("wait for %s: %w", what, err)
		}
		if ok {
			return nil
		}
	}
}
