package trees

import (
	"errors"
	"fmt"
	"io"

	"golang.org/x/sys/unix"
)

// Errors of this package. Those that concern a file or a size are wrapped in an *Error.
var (
	ErrNotFound   = errors.New("not on this machine")
	ErrInUse      = errors.New("the tree is in use")
	ErrIncomplete = errors.New("the copy is incomplete")
	ErrNoSpace    = errors.New("not enough disk space")
	ErrChanged    = errors.New("the source has changed")
	ErrUnreadable = errors.New("the source cannot be read")
	ErrForbidden  = errors.New("the node's data directory and kernel file systems cannot be a source")
	ErrTooLarge   = errors.New("the source is too large")
	ErrDamaged    = errors.New("the copy on this machine is damaged")
	ErrInvalid    = errors.New("the data does not match the tree") // a peer's manifest, piece or Want
)

// Error adds details to one of this package's errors.
type Error struct {
	Err   error  // one of the errors above
	Path  string // the file concerned, if any
	Need  int64  // for ErrNoSpace, the bytes to free, if known
	Cause error  // the underlying error, if any
}

// Error implements error.
func (e *Error) Error() string {
	text := e.Err.Error()
	if e.Path != "" {
		text += fmt.Sprintf(": %q", e.Path)
	}
	if e.Need > 0 {
		text += fmt.Sprintf(": %d MiB more are needed", (e.Need+1<<20-1)>>20)
	}
	if e.Cause != nil {
		text += ": " + e.Cause.Error()
	}
	return text
}

// Unwrap returns Err and Cause.
func (e *Error) Unwrap() []error {
	if e.Cause == nil {
		return []error{e.Err}
	}
	return []error{e.Err, e.Cause}
}

func invalid(format string, args ...any) error {
	return &Error{Err: ErrInvalid, Cause: fmt.Errorf(format, args...)}
}

// writeError classifies the result of a write to the cache. It returns nil for nil.
func writeError(path string, err error) error {
	var classified *Error
	switch {
	case err == nil || errors.As(err, &classified):
		return err
	case errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT):
		return &Error{Err: ErrNoSpace, Path: path, Cause: err}
	}
	return fmt.Errorf("write %q: %w", path, err)
}

// readError classifies a failed read of a source. The file was there a moment ago, so its absence
// is a change.
func readError(path string, err error) error {
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP) ||
		errors.Is(err, unix.EISDIR) || errors.Is(err, unix.ESPIPE) || errors.Is(err, unix.ENXIO) ||
		errors.Is(err, io.ErrUnexpectedEOF) {
		return &Error{Err: ErrChanged, Path: path}
	}
	return &Error{Err: ErrUnreadable, Path: path, Cause: err}
}
