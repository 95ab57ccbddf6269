// Package shells recognizes shells by the name or path of their program.
package shells

import (
	"path"
	"slices"
)

// IsPOSIX reports whether a program is a shell with the syntax and options of sh.
func IsPOSIX(program string) bool {
	return slices.Contains([]string{"sh", "bash", "dash", "zsh", "ksh", "mksh", "ash"}, path.Base(program))
}

// Is reports whether a program is a shell of any syntax.
func Is(program string) bool {
	return IsPOSIX(program) || slices.Contains([]string{"csh", "tcsh", "fish", "busybox"}, path.Base(program))
}
