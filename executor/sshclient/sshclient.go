// Package sshclient connects to the SSH server inside a run. Unlike that server, it builds on every
// operating system.
package sshclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"golang.org/x/crypto/ssh"
)

// New performs the SSH handshake on conn, and closes conn if that fails. ctx applies only to the
// handshake.
//
// The host key is not verified. conn must already be an authenticated connection to the run.
func New(ctx context.Context, conn net.Conn) (*ssh.Client, error) {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	config := &ssh.ClientConfig{User: "cvlab", HostKeyCallback: ssh.InsecureIgnoreHostKey()}
	c, channels, requests, err := ssh.NewClientConn(conn, "run", config)
	if !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("SSH handshake: %w", err)
	}
	return ssh.NewClient(c, channels, requests), nil
}

// Command returns the command string that makes the server execute argv without a shell. Each word
// is preceded by a zero byte, which no shell command can contain.
func Command(argv ...string) string { return "\x00" + strings.Join(argv, "\x00") }

// Argv is the inverse of Command. It reports false for an ordinary shell command.
func Argv(command string) ([]string, bool) {
	words, ok := strings.CutPrefix(command, "\x00")
	if !ok {
		return nil, false
	}
	return strings.Split(words, "\x00"), true
}

// ExitCode converts the result of Session.Run or Session.Wait to an exit code, which is 128+n for
// signal n. It returns an error if the session ended without one.
func ExitCode(err error) (int, error) {
	if exit, ok := errors.AsType[*ssh.ExitError](err); ok {
		return exit.ExitStatus(), nil
	}
	if err != nil {
		return -1, err
	}
	return 0, nil
}

// Run executes argv over conn, returns its exit code and closes conn. If ctx is done first, the
// command's process group is killed. The streams may be nil.
func Run(ctx context.Context, conn net.Conn, argv []string, stdin io.Reader, stdout, stderr io.Writer) (int, error) {
	client, err := New(ctx, conn)
	if err != nil {
		return -1, err
	}
	defer func() { _ = client.Close() }()
	defer context.AfterFunc(ctx, func() { _ = client.Close() })()
	code, err := ExitCode(run(client, argv, stdin, stdout, stderr))
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return -1, fmt.Errorf("run a command over SSH: %w", err)
	}
	return code, nil
}

func run(client *ssh.Client, argv []string, stdin io.Reader, stdout, stderr io.Writer) error {
	s, err := client.NewSession()
	if err != nil {
		return err
	}
	// With Session.Stdin, a command that exits without reading its input would be an error.
	input, err := s.StdinPipe()
	if err != nil {
		return err
	}
	s.Stdout = stdout
	s.Stderr = stderr
	if err := s.Start(Command(argv...)); err != nil {
		return err
	}
	go func() { // not awaited, because a read from stdin cannot be interrupted
		if stdin != nil {
			_, _ = io.Copy(input, stdin)
		}
		_ = input.Close()
	}()
	return s.Wait()
}
