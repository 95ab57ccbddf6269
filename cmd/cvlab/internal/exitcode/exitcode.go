// Package exitcode defines the exit codes of cvlab and an error type that carries one.
package exitcode

import "fmt"

// Exit codes, as promised to scripts.
const (
	Failed      = 1
	Usage       = 2
	Unreachable = 3
	NotAllowed  = 4
	Unknown     = 5

	Partial = 8   // not all of it: an experiment has not completed, or one that was named does not exist
	Timeout = 124 // the time was over, as with timeout(1)

	// Of a node only; the unit of systemd names both, so that it does not start the node again.
	Left    = 6 // it has left its cluster, under systemd; elsewhere that is 0
	Removed = 7 // it was removed from its cluster, or left behind when that was recovered, or, under systemd, is a copy of another
)

// Error ends the program with a code of its own; without err nothing is printed.
type Error struct {
	Code int
	Err  error
}

// Error gives the message of the error inside.
func (e *Error) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("exit code %d", e.Code)
	}
	return e.Err.Error()
}

// Unwrap gives the error inside.
func (e *Error) Unwrap() error { return e.Err }

// Usagef returns a formatted error with the exit code Usage.
func Usagef(format string, args ...any) error {
	return &Error{Code: Usage, Err: fmt.Errorf(format, args...)}
}
