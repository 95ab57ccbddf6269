//go:build linux || darwin

package term

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// EnableColors enables escape sequences on terminals that print them as text by default.
func EnableColors() {}

// disableEcho disables terminal echo until restore is called.
func disableEcho(fd int) (restore func(), err error) {
	before, err := unix.IoctlGetTermios(fd, getTermios)
	if err != nil {
		return nil, err
	}
	silent := *before
	silent.Lflag &^= unix.ECHO
	if err := unix.IoctlSetTermios(fd, setTermios, &silent); err != nil {
		return nil, err
	}
	// Nowhere to report the error.
	return func() { _ = unix.IoctlSetTermios(fd, setTermios, before) }, nil
}

// WaitForLine waits until a line has been typed. A read cannot be interrupted, and Ctrl-C must work
// at a prompt.
func WaitForLine(ctx context.Context, f *os.File) error {
	for {
		ready, err := readable(f, 100*time.Millisecond)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil || ready:
			return err
		}
	}
}

// RawKeys makes the terminal deliver each key immediately and without echo, until restore is
// called.
func RawKeys(in *os.File) (restore func(), err error) {
	before, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return nil, err
	}
	return func() { _ = term.Restore(int(in.Fd()), before) }, nil // nowhere to report the error
}

// ReadKeys waits for key presses. It returns "" on timeout or if a signal arrives.
func ReadKeys(in *os.File, wait time.Duration) (string, error) {
	key := make([]byte, 4096) // a shorter read could split an escape sequence
	n := 0
	ready, err := readable(in, max(0, wait)+time.Millisecond)
	if ready {
		n, err = in.Read(key)
	}
	if err != nil {
		return "", fmt.Errorf("read the keyboard: %w", err)
	}
	return string(key[:n]), nil
}

// readable waits until f is readable. It uses select, since poll does not support terminals on
// macOS.
func readable(f *os.File, wait time.Duration) (bool, error) {
	var set unix.FdSet
	set.Set(int(f.Fd()))
	limit := unix.NsecToTimeval(wait.Nanoseconds())
	n, err := unix.Select(int(f.Fd())+1, &set, nil, nil, &limit)
	if errors.Is(err, unix.EINTR) {
		return false, nil
	}
	return n > 0, err
}
