package session

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/container"
)

// The interface between a supervisor and a session process. It must remain compatible, because the
// cvlab command in a container is upgraded while the container's supervisor is not.
//
// The connection is on standard input and output. Standard error carries an empty line for each
// burst of activity, and otherwise log messages. It is closed when the connection ends. SIGTERM
// announces the end of the run.
const (
	// Argument selects Main, after "cvlab supervise".
	Argument = "--session"
	// MarkVariable distinguishes the processes of sessions from those of the job.
	MarkVariable = "CVLAB_SESSION_MARK"
	// KeyVariable holds the seed of the Ed25519 host key, in hexadecimal.
	KeyVariable = "CVLAB_SESSION_KEY"
	// ErrorVariable, if set, is the reason why the process could not be placed inside the run. The
	// server rejects all requests with it.
	ErrorVariable = "CVLAB_SESSION_ERROR"
)

// EndDelay is how long a connection stays open after SIGTERM. A command that ended the run, such as
// "pkill python", can still deliver its output and exit code.
const EndDelay = time.Second

// Main serves one connection and returns the exit code of the process. It returns only after all
// processes that the client started have exited. Until then this process adopts their orphans, so
// the supervisor can recognize them and never receives their exit statuses.
func Main() int {
	runtime.GOMAXPROCS(2)
	// These are caught rather than ignored, because commands would inherit an ignored signal.
	signal.Notify(make(chan os.Signal, 1), unix.SIGHUP, unix.SIGINT, unix.SIGPIPE, unix.SIGUSR1, unix.SIGUSR2)
	ending, stop := signal.NotifyContext(context.Background(), unix.SIGTERM)
	defer stop()
	conn, report, err := takeStdio()
	if err == nil {
		err = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
	}
	if err != nil {
		fmt.Fprintln(report, "start a session:", err)
		return 1
	}
	children := newChildren()
	if err = serve(ending, conn, report, children); err != nil {
		fmt.Fprintln(report, err)
	}
	_ = conn.Close() // the server may have closed it
	_ = report.Close()
	children.waitAll()
	if err != nil {
		return 1
	}
	return 0
}

// serve handles the connection in this process, or relays it into the run's container.
func serve(ending context.Context, conn *stdio, report *os.File, children *children) error {
	seed, err := hex.DecodeString(os.Getenv(KeyVariable))
	if err != nil {
		return fmt.Errorf("read the host key: %w", err)
	}
	s := &server{children: children, activity: &activity{report: report}, failure: os.Getenv(ErrorVariable)}
	switch {
	case s.failure != "":
	case container.Planned():
		err := relay(ending, conn, report, children)
		if err == nil {
			return nil
		}
		s.failure = fmt.Sprintf("cannot enter the run's container; if it is still starting, try again later: %v", err)
	default:
		s.env = commandEnvironment(ending)
		children.reap()
	}
	return errors.Join(s.run(ending, conn, seed), s.failed())
}

// takeStdio moves the standard streams to descriptors that can be closed. The report is valid even
// if it returns an error.
func takeStdio() (conn *stdio, report *os.File, err error) {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return nil, os.Stderr, err
	}
	defer func() { _ = null.Close() }()
	var files [3]*os.File
	for fd := range files {
		moved, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 3)
		if err == nil {
			err = errors.Join(unix.SetNonblock(moved, true), unix.Dup3(int(null.Fd()), fd, 0))
		}
		if err != nil {
			return nil, os.Stderr, err
		}
		files[fd] = os.NewFile(uintptr(moved), "stdio")
	}
	return &stdio{in: files[0], out: files[1]}, files[2], nil
}

// stdio is a net.Conn on two files, which are pipes in a container.
type stdio struct {
	in, out *os.File
	closing sync.Once
}

func (c *stdio) Read(p []byte) (int, error)         { return c.in.Read(p) }
func (c *stdio) Write(p []byte) (int, error)        { return c.out.Write(p) }
func (c *stdio) LocalAddr() net.Addr                { return &net.UnixAddr{Name: "stdio", Net: "unix"} }
func (c *stdio) RemoteAddr() net.Addr               { return c.LocalAddr() }
func (c *stdio) SetReadDeadline(t time.Time) error  { return c.in.SetReadDeadline(t) }
func (c *stdio) SetWriteDeadline(t time.Time) error { return c.out.SetWriteDeadline(t) }

func (c *stdio) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *stdio) Close() (err error) {
	c.closing.Do(func() { err = errors.Join(c.in.Close(), c.out.Close()) })
	return err
}

// afterEnd calls f once ending has been done for delay. The returned function cancels that.
func afterEnd(ending context.Context, delay time.Duration, f func()) (cancel func() bool) {
	return context.AfterFunc(ending, func() { time.AfterFunc(delay, f) })
}
