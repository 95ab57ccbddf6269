//go:build linux

// Package processes runs nodes as processes of this computer, as "cvlab dev", the tests of the whole program and the measurements do.
package processes

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// Process is a node's process, once started.
type Process struct {
	*exec.Cmd
	Ended chan struct{} // closed when it has ended
	wait  sync.WaitGroup
}

// Start starts a command whose output is added to the file log.
func Start(cmd *exec.Cmd, log string) (*Process, error) {
	out, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open the log of a node: %w", err)
	}
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, out
	// A group of its own: Ctrl-C is for this program, which then ends the nodes in order.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start a node: %w", err)
	}
	p := &Process{Cmd: cmd, Ended: make(chan struct{})}
	p.wait.Go(func() { defer close(p.Ended); _ = cmd.Wait() }) // how it ended is in its log
	return p, nil
}

// HasEnded says whether the process is gone; one that was never started is.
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

// Kill ends the node as a crash would, and waits for that. What it runs goes on.
func (p *Process) Kill() error {
	if err := p.Process.Kill(); err != nil {
		return fmt.Errorf("kill a node: %w", err)
	}
	p.wait.Wait()
	return nil
}

// Stop asks all to end, kills those that have not when the context ends, and waits for each.
func Stop(ctx context.Context, all ...*Process) {
	for _, p := range all {
		_ = p.Process.Signal(syscall.SIGTERM) // it may have ended already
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

// Environment is that of this program without the settings of whoever runs it. In clusters that are founded so, experiments have the account of this
// program: they work in directories that are closed to others.
func Environment() []string {
	env := []string{"CVLAB_ACCOUNTS=node"}
	for _, kv := range os.Environ() {
		if !strings.HasPrefix(kv, "CVLAB_") && !strings.HasPrefix(kv, "XDG_") {
			env = append(env, kv)
		}
	}
	return env
}

// FreeAddress finds a port on loopback that is free for TCP and UDP, so that a node that is killed and started again comes back under
// the same one. It lies below the ports that the kernel gives to outgoing connections: none of them may take it meanwhile.
// No other call finds it free for a minute, in which its node can start.
func FreeAddress() (string, error) {
	for range 1000 {
		addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(10_000+rand.N(22_000)))
		if unused(addr) && reserve(addr) == nil {
			return addr, nil
		}
	}
	return "", errors.New("find a free port: none is free for both TCP and UDP after 1000 tries")
}

// unused listens without SO_REUSEADDR, so that a connection in TIME_WAIT counts as a use of the port.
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

// reserve leaves a connection in TIME_WAIT on the port. Servers set SO_REUSEADDR, and can listen there all the same.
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

// Until waits for a condition, looking every 10 ms.
func Until(ctx context.Context, what string, holds func() (bool, error)) error {
	for {
		ok, err := holds()
		if err == nil && !ok && backoff.Sleep(ctx, 10*time.Millisecond) != nil {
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
