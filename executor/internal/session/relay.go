package session

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/deveronica/cvlab/executor/container"
)

// relay starts a second session process inside the run's container and copies the connection to it,
// so that files, sockets and terminals are the container's too. If it returns an error, nothing has
// been read from or written to conn.
func relay(ending context.Context, conn *stdio, report io.Writer, children *children) error {
	argv, env, err := container.Enter([]string{"supervise", Argument}, MarkVariable, KeyVariable)
	if err != nil {
		return err
	}
	children.reap()
	_, pipes, err := children.startPiped(argv[0], argv, env)
	if err != nil {
		return fmt.Errorf("run %s: %w", argv[0], err)
	}
	// The pipes from the runtime stay open and are drained until this process exits. The runtime
	// might otherwise die of SIGPIPE, and take the session's background processes with it.
	lastLine := make(chan string, 1)
	go func() { lastLine <- copyReport(report, pipes[2]) }()
	defer closeAll(pipes[0])
	defer afterEnd(ending, EndDelay, func() { closeAll(pipes[1]); _ = conn.Close() })()
	output := bufio.NewReader(pipes[1])
	if _, err := output.Peek(1); err != nil { // a server starts by sending its version
		select {
		case line := <-lastLine:
			return errors.New(cmp.Or(line, "its runtime exited"))
		case <-time.After(time.Second): // a helper of the runtime holds the pipe open
			return errors.New("its runtime exited")
		}
	}
	go func() {
		_, _ = io.Copy(conn, output) // either side may close
		_ = conn.Close()
		_, _ = io.Copy(io.Discard, output)
	}()
	_, _ = io.Copy(pipes[0], conn)
	return nil
}

// copyReport forwards the lines of from until it ends, and returns the last one that is not empty.
func copyReport(to io.Writer, from io.Reader) (last string) {
	for lines := bufio.NewScanner(from); lines.Scan(); {
		_, _ = fmt.Fprintln(to, lines.Text()) // it is closed with the connection
		last = cmp.Or(strings.TrimSpace(lines.Text()), last)
	}
	return last
}
