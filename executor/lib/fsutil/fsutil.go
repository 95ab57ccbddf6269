// Package fsutil inspects and copies files by name. It follows symlinks in the names that it is
// given, so privileged code needs os.Root instead in directories that a user can change.
package fsutil

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"path/filepath"
)

// Exists reports whether name leads to a file of any type.
func Exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// Lexists is like Exists, but does not follow a final symlink.
func Lexists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// IsDir reports whether name leads to a directory.
func IsDir(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}

// SameFile reports whether two names lead to the same existing file.
func SameFile(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}

// Resolve returns the absolute path of name without symlinks, as far as it exists. If the working
// directory is needed and unknown, it returns name and an error.
func Resolve(name string) (string, error) {
	whole, err := filepath.Abs(name)
	if err != nil {
		return name, err
	}
	for dir, rest := whole, ""; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if resolved, err := filepath.EvalSymlinks(dir); err == nil {
			return filepath.Join(resolved, rest), nil
		}
		rest = filepath.Join(filepath.Base(dir), rest)
	}
	return whole, nil
}

// SHA256 returns the hexadecimal digest of a file, and the number of bytes that it covers.
func SHA256(name string) (digest string, size int64, err error) {
	f, err := os.Open(name)
	if err != nil {
		return "", 0, err
	}
	defer f.Close()
	hash := sha256.New()
	if size, err = io.Copy(hash, f); err != nil {
		return "", 0, err
	}
	return hex.EncodeToString(hash.Sum(nil)), size, nil
}
