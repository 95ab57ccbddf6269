//go:build linux

package service

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// systemBinary is where install puts a binary that root must not run from its current location.
const systemBinary = "/usr/local/bin/cvlab"

// temporary reports whether the binary is one that "go run" has built and will remove.
func temporary(program string) bool {
	return subpath.Within(program, filepath.Clean(os.TempDir())) || strings.Contains(program, "/go-build")
}

// foreignPart returns the first of path and its parents that an account other than root can
// replace, or "" if there is none.
func foreignPart(path string) string {
	for ; ; path = filepath.Dir(path) {
		if info, err := os.Stat(path); err == nil {
			st := info.Sys().(*syscall.Stat_t)
			shared := info.Mode()&0o002 != 0 || (info.Mode()&0o020 != 0 && st.Gid != 0)
			if st.Uid != 0 || (shared && info.Mode()&fs.ModeSticky == 0) {
				return path
			}
		}
		if path == filepath.Dir(path) {
			return ""
		}
	}
}

// isRootsCopy reports whether installed is a copy of binary that belongs to root.
func isRootsCopy(binary, installed string) bool {
	if info, err := os.Lstat(installed); err != nil || !info.Mode().IsRegular() || foreignPart(installed) == installed {
		return false
	}
	a, aerr := os.ReadFile(binary)
	b, berr := os.ReadFile(installed)
	return aerr == nil && berr == nil && bytes.Equal(a, b)
}

// copyBinary replaces the file to with a copy of from. undo restores the previous file.
func copyBinary(from, to string) (undo func() error, err error) {
	put := func(content []byte) error {
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return err
		}
		return atomicfile.Write(to, content, 0o755)
	}
	before, err := os.ReadFile(to)
	undo = func() error { return put(before) }
	if errors.Is(err, fs.ErrNotExist) {
		undo = func() error { return os.Remove(to) }
		err = nil
	}
	content, rerr := os.ReadFile(from)
	if err = errors.Join(err, rerr); err == nil {
		err = put(content)
	}
	if err != nil {
		return nil, fmt.Errorf("copy the binary to %s: %w", to, err)
	}
	return undo, nil
}
