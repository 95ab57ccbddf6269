// Package atomicfile replaces small files atomically: a reader sees the old content or the new,
// never a part. It also creates directories and renames files so that the change survives a power
// cut.
package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Write atomically and durably replaces the file at path. After a power cut, the file has either
// the old or the new content.
func Write(path string, data []byte, mode fs.FileMode) error {
	if err := replace(path, data, mode, true); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// WriteCached is like Write but does not fsync. Use it for content that may be lost in a power cut.
func WriteCached(path string, data []byte, mode fs.FileMode) error {
	return replace(path, data, mode, false)
}

// replace writes a temporary file next to the old one and renames it. The temporary name starts
// with a dot, so that readers of the directory do not mistake it for a result.
func replace(path string, data []byte, mode fs.FileMode, sync bool) (err error) {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".new-*")
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("write %s: %w", path, err), os.Remove(f.Name()))
		}
	}()
	_, err = f.Write(data)
	err = errors.Join(err, f.Chmod(mode))
	if sync && err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

// MkdirAll is like os.MkdirAll, but also makes dir and the parents that it creates durable.
func MkdirAll(dir string, mode fs.FileMode) error {
	dir = filepath.Clean(dir)
	parent := filepath.Dir(dir)
	if _, err := os.Stat(parent); errors.Is(err, fs.ErrNotExist) && parent != dir {
		if err := MkdirAll(parent, mode); err != nil {
			return err
		}
	}
	_, missing := os.Stat(dir)
	if err := os.MkdirAll(dir, mode); err != nil {
		return err
	}
	// An existing directory may come from a process that was killed before its sync. Its parent may
	// also be unreadable or on a read-only file system, which must not fail the call.
	if err := SyncDir(parent); missing != nil && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return nil
}

// Rename is like os.Rename, but also makes the change durable. The content of from must already be
// durable.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	// Sync the new name first, so that the file has a name at all times.
	if err := SyncDir(filepath.Dir(to)); err != nil || filepath.Dir(from) == filepath.Dir(to) {
		return err
	}
	return SyncDir(filepath.Dir(from))
}

// SyncDir makes the entries of a directory durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("sync directory: %w", err)
	}
	if err := errors.Join(d.Sync(), d.Close()); err != nil {
		return fmt.Errorf("sync directory %s: %w", dir, err)
	}
	return nil
}
