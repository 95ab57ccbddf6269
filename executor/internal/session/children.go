package session

import (
	"errors"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// children starts and reaps the child processes. Package os/exec cannot, because a subreaper must
// also wait for processes that it did not start.
type children struct {
	reaping sync.Once
	mu      sync.Mutex
	running map[int]*child
}

// child is the leader of a new process session.
type child struct {
	pid    int
	exited chan struct{}
	code   int // 128+n for signal n; valid once exited is closed
}

func newChildren() *children { return &children{running: map[int]*child{}} }

// reap starts reaping children for the rest of this process's life. Package os/exec must not be
// used afterward.
func (c *children) reap() {
	c.reaping.Do(func() {
		changed := make(chan os.Signal, 1)
		signal.Notify(changed, unix.SIGCHLD)
		go func() {
			for c.collect(); ; c.collect() {
				<-changed
			}
		}()
	})
}

// collect reaps the children that have exited.
func (c *children) collect() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		var status unix.WaitStatus
		pid, err := unix.Wait4(-1, &status, unix.WNOHANG|unix.WALL, nil)
		if err != nil || pid == 0 {
			return
		}
		if p := c.running[pid]; p != nil {
			p.code = status.ExitStatus()
			if status.Signaled() {
				p.code = 128 + int(status.Signal())
			}
			delete(c.running, pid)
			close(p.exited)
		}
	}
}

// start starts a program in a new process session. If terminal is set, the first file becomes its
// controlling terminal.
func (c *children) start(path string, argv, env []string, files [3]*os.File, terminal bool) (*child, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	pid, err := syscall.ForkExec(path, argv, &syscall.ProcAttr{
		Env: env, Files: []uintptr{files[0].Fd(), files[1].Fd(), files[2].Fd()},
		Sys: &syscall.SysProcAttr{Setsid: true, Setctty: terminal},
	})
	if err != nil {
		return nil, err
	}
	p := &child{pid: pid, exited: make(chan struct{})}
	c.running[pid] = p
	return p, nil
}

// startPiped starts a program with pipes as its standard streams, and returns this process's ends.
func (c *children) startPiped(path string, argv, env []string) (_ *child, ours [3]*os.File, err error) {
	var theirs [3]*os.File
	defer func() { closeAll(theirs[:]...) }()
	for i := 0; i < len(ours) && err == nil; i++ {
		ours[i], theirs[i], err = os.Pipe()
	}
	ours[0], theirs[0] = theirs[0], ours[0]
	var p *child
	if err == nil {
		p, err = c.start(path, argv, env, theirs, false)
	}
	if err != nil {
		closeAll(ours[:]...)
	}
	return p, ours, err
}

// signal signals the process group of p, unless p has been reaped and its ID may have been reused.
func (c *children) signal(p *child, sig unix.Signal) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.running[p.pid] == p && unix.Kill(-p.pid, sig) == nil
}

// waitAll returns when this process has no children.
func (c *children) waitAll() {
	for !errors.Is(unix.Waitid(unix.P_ALL, 0, nil, unix.WEXITED|unix.WNOWAIT|unix.WALL, nil), unix.ECHILD) {
		c.collect()
	}
}

// closeAll closes pipes and terminals, which may be nil or already closed.
func closeAll(files ...*os.File) {
	for _, f := range files {
		_ = f.Close()
	}
}
