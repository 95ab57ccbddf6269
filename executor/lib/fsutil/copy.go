package fsutil

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// CopyFile copies a file to a name that must not exist, not even as a symlink. The umask applies to
// perm. finish, unless nil, is called before the copy is closed. A failed copy is removed.
func CopyFile(from, to string, perm fs.FileMode, finish func(*os.File) error) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, perm)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in) // by copy_file_range, which shares blocks where that is possible
	if err == nil && finish != nil {
		err = finish(out)
	}
	if err = errors.Join(err, out.Close()); err != nil {
		return errors.Join(err, os.Remove(to))
	}
	return nil
}

// CopyTree recreates a tree's directories, with the permissions perm, and its symlinks. It calls
// copyFile for each regular file, and skips special files.
func CopyTree(from, to string, perm fs.FileMode, copyFile func(from, to string, info fs.FileInfo) error) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(to, perm); err != nil {
		return err
	}
	for _, e := range entries {
		source, target := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		info, err := e.Info()
		switch {
		case err != nil:
		case info.IsDir():
			err = CopyTree(source, target, perm, copyFile)
		case info.Mode().IsRegular():
			err = copyFile(source, target, info)
		case info.Mode().Type() == fs.ModeSymlink:
			link, readErr := os.Readlink(source)
			err = errors.Join(readErr, os.Symlink(link, target))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
