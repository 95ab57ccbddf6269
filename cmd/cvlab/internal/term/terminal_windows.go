package term

import (
	"context"
	"os"
	"time"

	"golang.org/x/sys/windows"
)

// EnableColors is for terminals that print escape sequences as text until they are told not to.
func EnableColors() {
	for _, f := range []*os.File{os.Stdout, os.Stderr} {
		var mode uint32
		if console := windows.Handle(f.Fd()); windows.GetConsoleMode(console, &mode) == nil {
			_ = windows.SetConsoleMode(console, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING) // an old one shows them as text
		}
	}
}

// disableEcho lets a terminal no longer show what is typed, until restore is called.
func disableEcho(fd int) (restore func(), err error) {
	var before uint32
	if err := windows.GetConsoleMode(windows.Handle(fd), &before); err != nil {
		return nil, err
	}
	if err := windows.SetConsoleMode(windows.Handle(fd), before&^windows.ENABLE_ECHO_INPUT); err != nil {
		return nil, err
	}
	return func() { _ = windows.SetConsoleMode(windows.Handle(fd), before) }, nil // there is nobody left to tell
}

// WaitForLine has nothing to wait for: Ctrl-C ends a read here.
func WaitForLine(ctx context.Context, _ *os.File) error { return context.Cause(ctx) }

// RawKeys leaves the terminal as it is: whether a key was pressed cannot be asked here without waiting for one. Ctrl-C ends top.
func RawKeys(*os.File) (restore func(), err error) { return func() {}, nil }

// ReadKeys only waits, for 100 ms at most; see RawKeys.
func ReadKeys(_ *os.File, wait time.Duration) (string, error) {
	time.Sleep(min(max(0, wait), 100*time.Millisecond))
	return "", nil
}
