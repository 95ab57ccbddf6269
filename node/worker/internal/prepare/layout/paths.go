package layout

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// OnlyDir after a name makes opening it fail unless it is a directory. Otherwise OpenRoot would
// block on a pipe that a job has put there.
const OnlyDir = "/."

// AnyNames is like the result of os.Root.FS, but accepts names that are not UTF-8.
type AnyNames struct{ *os.Root }

// Open implements fs.FS.
func (a AnyNames) Open(name string) (fs.File, error) {
	return a.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK, 0)
}

// Enterable returns an error if a directory cannot be entered.
func Enterable(dir string) error {
	if dir == "" {
		return os.ErrNotExist
	}
	return unix.Faccessat(unix.AT_FDCWD, dir+"/.", unix.X_OK, unix.AT_EACCESS)
}

// maxLinks is how many dangling links RealPath follows.
const maxLinks = 40

// RealPath returns an absolute path without links, also if its end is missing or a link dangles.
func RealPath(name string) string {
	for range maxLinks {
		if real, err := filepath.EvalSymlinks(name); err == nil {
			return real
		}
		rest := ""
		at := name
		for ; at != "/"; at = filepath.Dir(at) {
			if _, err := os.Lstat(at); err == nil {
				break
			}
			rest = filepath.Join(filepath.Base(at), rest)
		}
		if real, err := filepath.EvalSymlinks(at); err == nil {
			return filepath.Join(real, rest)
		}
		dir, err := filepath.EvalSymlinks(filepath.Dir(at))
		to, linkErr := os.Readlink(at)
		if err != nil || linkErr != nil {
			break
		}
		if !filepath.IsAbs(to) {
			to = filepath.Join(dir, to)
		}
		name = filepath.Join(to, rest)
	}
	return name
}

// ReplacePaths replaces directories in s, which are given as pairs of an old and a new path. At
// each position the first match applies.
func ReplacePaths(s string, pairs ...string) string {
	var out strings.Builder
next:
	for s != "" {
		for i := 0; i < len(pairs); i += 2 {
			// Attempt 1 must not match attempt 10.
			rest, ok := strings.CutPrefix(s, pairs[i])
			endsNumber := rest == "" || rest[0] < '0' || rest[0] > '9'
			if ok && pairs[i] != "" && endsNumber {
				out.WriteString(pairs[i+1])
				s = rest
				continue next
			}
		}
		out.WriteByte(s[0])
		s = s[1:]
	}
	return out.String()
}
