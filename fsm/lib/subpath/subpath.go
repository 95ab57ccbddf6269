// Package subpath tells whether one path lies below another. Paths must be clean and use slashes.
// Only their text is compared, so callers resolve symlinks first where that matters.
package subpath

import "strings"

// Within reports whether name is dir, or continues it with a slash. It is therefore false for the
// paths below "/"; use Rel if dir may be a root.
func Within(name, dir string) bool {
	rest, ok := strings.CutPrefix(name, dir)
	return ok && (rest == "" || rest[0] == '/')
}

// Rel returns name relative to dir, or "" for dir itself, and false if name is outside dir. dir may
// be a root: "/" for absolute paths, or "" for relative ones.
func Rel(name, dir string) (rest string, ok bool) {
	rest, ok = strings.CutPrefix(name, dir)
	if !ok || rest == "" || dir == "" || dir == "/" {
		return rest, ok
	}
	return strings.CutPrefix(rest, "/")
}
