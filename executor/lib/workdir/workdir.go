//go:build linux

// Package workdir lets the attempts of an experiment take turns at one path. Each attempt has a
// directory ID/N. While the attempt runs, that directory is named ID/work, and ID/N is a symlink to
// it. Afterwards it is ID/N again, and ID/work is a symlink to the attempt that ran last.
//
// The names on disk are the only state, and every function accepts what a crash in any other has
// left. Whenever work is a directory, one symlink to it, N or N.swap, names its attempt.
package workdir

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
)

// Name is the name of the shared path in an experiment's directory.
const Name = "work"

// swapSuffix marks an attempt's symlink during a swap on a file system that cannot exchange names.
const swapSuffix = ".swap"

// locks serializes the changes to each experiment's directory. It is striped by the last digit of
// the ID, so that a slow disk does not delay all starts.
var locks [10]sync.Mutex

func lock(dir string) (unlock func()) {
	experiment := filepath.Dir(dir)
	mu := &locks[int(experiment[len(experiment)-1])%len(locks)]
	mu.Lock()
	return mu.Unlock
}

// Of returns the shared path for the attempt directory dir.
func Of(dir string) string { return filepath.Join(filepath.Dir(dir), Name) }

// State returns the directory beside the attempt directory dir that holds what the attempt needs
// only while it runs, such as its writable layers.
func State(dir string) string { return filepath.Join(filepath.Dir(dir), "state-"+filepath.Base(dir)) }

// Resolve returns the current real name of the attempt directory dir. It follows no other symlink.
func Resolve(dir string) string {
	if isClaim(dir) || (!fsutil.Lexists(dir) && isClaim(dir+swapSuffix)) {
		return Of(dir)
	}
	return dir
}

// Occupy moves the attempt directory dir to the shared path. No other attempt of the experiment may
// be running.
func Occupy(dir string) error {
	defer lock(dir)()
	if err := occupy(dir); err != nil {
		return fmt.Errorf("move the run directory to %s: %w", Of(dir), err)
	}
	return nil
}

func occupy(dir string) error {
	work := Of(dir)
	entries, err := os.ReadDir(filepath.Dir(dir))
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Type() == fs.ModeSymlink && e.Name() != Name {
			if err := release(filepath.Join(filepath.Dir(dir), strings.TrimSuffix(e.Name(), swapSuffix))); err != nil {
				return err
			}
		}
	}
	if !isDir(dir) {
		return fmt.Errorf("%s: %w", dir, fs.ErrNotExist)
	}
	if info, err := os.Lstat(work); err == nil && info.Mode()&fs.ModeSymlink == 0 {
		// No attempt claims it, but it may hold results.
		if err := os.Rename(work, dir+".before-"+rand.Text()); err != nil {
			return err
		}
	}
	if err := relink(work, Name); err != nil {
		return err
	}
	return swap(work, dir, dir+swapSuffix)
}

// Release moves the attempt directory dir back from the shared path, if it is there.
func Release(dir string) error {
	defer lock(dir)()
	if err := release(dir); err != nil {
		return fmt.Errorf("move the run directory back to %s: %w", dir, err)
	}
	return nil
}

func release(dir string) error {
	work := Of(dir)
	spare := dir + swapSuffix
	var err error
	switch {
	case isClaim(spare):
		if !fsutil.Lexists(dir) && isDir(work) {
			err = atomicfile.Rename(work, dir)
		}
		if err == nil {
			err = os.Remove(spare)
		}
	case isClaim(dir) && isDir(work):
		err = swap(dir, work, spare)
	case isClaim(dir): // the job has removed its directory
		return os.Remove(dir)
	case !isClaim(work) || !isDir(dir): // otherwise the last step was interrupted
		return nil
	}
	if err != nil || isDir(work) {
		return err
	}
	// Recorded paths keep resolving. A full disk may prevent that, which must not fail the release.
	_ = relink(work, filepath.Base(dir))
	return nil
}

// Prune removes the shared path next to dir if it is a symlink that leads nowhere.
func Prune(dir string) {
	defer lock(dir)()
	if _, err := os.Stat(Of(dir)); err != nil {
		_ = unix.Unlink(Of(dir)) // usually there is none
	}
}

// swap exchanges the names of a symlink and a directory, atomically if the file system can. Such
// file systems also commit the changes of one directory in order, so only the others need syncs.
func swap(link, dir, spare string) error {
	if unix.Renameat2(unix.AT_FDCWD, link, unix.AT_FDCWD, dir, unix.RENAME_EXCHANGE) == nil {
		return nil
	}
	for _, move := range [][2]string{{link, spare}, {dir, link}, {spare, dir}} {
		if err := atomicfile.Rename(move[0], move[1]); err != nil {
			return err
		}
	}
	return nil
}

func relink(link, target string) error {
	if err := unix.Unlink(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Symlink(target, link)
}

// isClaim reports whether path is a symlink to the shared path.
func isClaim(path string) bool {
	target, err := os.Readlink(path)
	return err == nil && target == Name
}

func isDir(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.IsDir()
}
