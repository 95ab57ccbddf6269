package term

import (
	"bytes"
	"os"
	"strings"

	"golang.org/x/term"
)

// Buffer collects output that is formatted as for a terminal, such as one frame of a live view.
type Buffer struct {
	bytes.Buffer
	// Width is the number of columns, or 0 for no limit.
	Width int
	Color bool
}

// Lines returns the collected lines.
func (b *Buffer) Lines() []string { return strings.Split(strings.TrimSuffix(b.String(), "\n"), "\n") }

// IsTerminal reports whether w is a terminal or a Buffer.
func IsTerminal(w any) bool {
	switch w := w.(type) {
	case *Buffer:
		return true
	case *os.File:
		return term.IsTerminal(int(w.Fd()))
	}
	return false
}

// CanRedraw reports whether w is a terminal that can move its cursor.
func CanRedraw(w any) bool { return IsTerminal(w) && os.Getenv("TERM") != "dumb" }

// HasColor reports whether output to w may be styled.
func HasColor(w any) bool {
	if b, ok := w.(*Buffer); ok {
		return b.Color
	}
	return CanRedraw(w) && os.Getenv("NO_COLOR") == ""
}

// Width returns the number of columns of the terminal w. It returns 0 if w is not a terminal or
// does not report its size.
func Width(w any) int {
	width, _ := dimensions(w)
	return width
}

func dimensions(w any) (width, height int) {
	switch w := w.(type) {
	case *Buffer:
		return w.Width, 0
	case *os.File:
		if width, height, err := term.GetSize(int(w.Fd())); err == nil {
			return width, height
		}
	}
	return 0, 0
}
