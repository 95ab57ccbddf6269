package term

import (
	"context"
	"os"
	"time"

	"golang.org/x/sys/windows"
)

// EnableColors enables escape sequences on terminals that print them as text by default.
func EnableColors() {
	for _, f := range []*os.File{os.Stdout, os.Stderr} {
		var mode uint32
		if console := windows.Handle(f.Fd()); windows.GetConsoleMode(console, &mode) == nil {
			// An old console prints them as text.
			_ = windows.SetConsoleMode(console, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING)
		}
	}
}

// disableEcho disables terminal echo until restore is called.
func disableEcho(fd int) (restore func(), err error) {
	var before uint32
	if err := windows.GetConsoleMode(windows.Handle(fd), &before); err != nil {
		return nil, err
	}
	if err := windows.SetConsoleMode(windows.Handle(fd), before&^windows.ENABLE_ECHO_INPUT); err != nil {
		return nil, err
	}
	// Nowhere to report the error.
	return func() { _ = windows.SetConsoleMode(windows.Handle(fd), before) }, nil
}

// WaitForLine does not need to wait, because Ctrl-C interrupts a read on Windows.
func WaitForLine(ctx context.Context, _ *os.File) error { return context.Cause(ctx) }

// RawKeys leaves the terminal unchanged, because key presses cannot be polled without blocking on
// Windows. Ctrl-C exits top.
func RawKeys(*os.File) (restore func(), err error) { return func() {}, nil }

// ReadKeys only waits, for 100 ms at most; see RawKeys.
func ReadKeys(_ *os.File, wait time.Duration) (string, error) {
	time.Sleep(min(max(0, wait), 100*time.Millisecond))
	return "", nil
}
