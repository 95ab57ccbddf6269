package trainer

import (
	"fmt"
	"io"
	"path"
	"runtime"
	"slices"
	"strings"
)

// tracedError is a training failure with the call stack at which it occurred.
type tracedError struct {
	error
	stack []uintptr
}

// failure returns a tracedError for its caller.
func failure(format string, args ...any) error {
	stack := make([]uintptr, 32)
	return &tracedError{fmt.Errorf(format, args...), stack[:runtime.Callers(2, stack)]}
}

// printTraceback prints this package's frames in Python's layout, which is what the users of a
// training script know. It omits the directories of the machine that built the program.
func (e *tracedError) printTraceback(w io.Writer) {
	var lines []string
	for frames, more := runtime.CallersFrames(e.stack), true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		if name, own := strings.CutPrefix(path.Base(f.Function), "trainer."); own {
			lines = append(lines, fmt.Sprintf("  File \"trainer/%s\", line %d, in %s\n", path.Base(f.File), f.Line, name))
		}
	}
	slices.Reverse(lines)
	// The first newline ends the progress bar.
	fmt.Fprint(w, "\nTraceback (most recent call last):\n"+strings.Join(lines, ""))
}
