// Package rmtree removes directory trees that os.RemoveAll cannot.
package rmtree

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Remove removes a tree that may contain directories without write permission, as Go's module cache
// and the copies of datasets do. Root needs no permission.
func Remove(dir string) error {
	err := os.RemoveAll(dir)
	if !errors.Is(err, fs.ErrPermission) || os.Geteuid() == 0 {
		return err
	}
	_ = filepath.WalkDir(dir, func(name string, d fs.DirEntry, _ error) error {
		if d != nil && d.IsDir() {
			_ = os.Chmod(name, 0o700) // the retry below reports any error
		}
		return nil
	})
	return os.RemoveAll(dir)
}
