// Package exitcode defines the exit codes of cvlab and an error type that carries one.
package exitcode

import "fmt"

// Exit codes. Scripts may rely on them.
const (
	Failed      = 1
	Usage       = 2
	Unreachable = 3
	NotAllowed  = 4
	Unknown     = 5

	Partial = 8   // an experiment did not complete, or a named one does not exist
	Timeout = 124 // timed out, as with timeout(1)

	// Only a node exits with these codes. The systemd unit lists both, so that systemd does not
	// restart the node.
	Left    = 6 // left its cluster (under systemd, or at a later boot; otherwise 0)
	Removed = 7 // removed, missed a recovery, or (under systemd) is a copy of another node
)

// Error makes cvlab exit with Code. If Err is nil, nothing is printed.
type Error struct {
	Code int
	Err  error
}

// Error returns the message of the wrapped error.
func (e *Error) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("exit code %d", e.Code)
	}
	return e.Err.Error()
}

// Unwrap returns the wrapped error.
func (e *Error) Unwrap() error { return e.Err }

// Usagef returns a formatted error with the exit code Usage.
func Usagef(format string, args ...any) error {
	return &Error{Code: Usage, Err: fmt.Errorf(format, args...)}
}
