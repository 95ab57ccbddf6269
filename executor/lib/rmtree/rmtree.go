// Package rmtree removes directory trees that os.RemoveAll cannot, or should not.
package rmtree

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Remove removes a tree that may contain directories without write permission, as Go's module cache
// and the copies of datasets do. It follows no links and enters no mounts. It removes as much as it
// can, and returns the first error.
func Remove(dir string) error { return RemoveContext(context.Background(), dir) }

// RemoveContext is like Remove, but stops when ctx is done.
func RemoveContext(ctx context.Context, dir string) error {
	dir = filepath.Clean(dir)
	parent, err := os.OpenRoot(filepath.Dir(dir))
	if err == nil {
		defer parent.Close()
		err = remove(ctx, parent, filepath.Base(dir))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove %s: %w", dir, err)
	}
	return nil
}

func remove(ctx context.Context, parent *os.Root, name string) error {
	// A mount point fails as busy, not as a directory with entries. Unlike a comparison of devices,
	// that also detects a bind mount.
	if err := parent.Remove(name); !errors.Is(err, fs.ErrExist) {
		return err
	}
	if os.Geteuid() != 0 {
		_ = parent.Chmod(name, 0o700) // the steps below report any error
	}
	dir, err := parent.OpenRoot(name + "/.") // without the suffix, a pipe in its place would block
	if err != nil {
		return err
	}
	defer dir.Close()
	names, first := list(dir)
	for _, entry := range names {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := remove(ctx, dir, entry); !errors.Is(err, fs.ErrNotExist) {
			first = cmp.Or(first, err)
		}
	}
	removeErr := parent.Remove(name)
	return cmp.Or(first, removeErr)
}

func list(dir *os.Root) ([]string, error) {
	f, err := dir.Open(".")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.Readdirnames(-1)
}
