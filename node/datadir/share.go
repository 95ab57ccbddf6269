package datadir

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/node/worker"
)

// sharedDir is the part of the data directory that every local account may read. It holds the
// datasets that runs download.
const sharedDir = "data"

// openMode returns the mode of a data directory entry when experiments run under users' accounts.
// Users can traverse to their own files, and all runs can read the directory that Python searches
// first. The worker has already restricted everything else.
func openMode(entry string) fs.FileMode {
	switch entry {
	case worker.RunsDir, worker.PeopleDir, trees.DirName:
		return 0o711
	case worker.PythonDir:
		return 0o755
	}
	return 0
}

// Share lets other accounts traverse the data directory to the shared directory. It first restricts
// every other entry, because until then only the data directory's own mode protected them. An
// account that can already list the directory was granted access by its owner and retains it.
func Share(dataDir string) error {
	info, err := os.Stat(dataDir)
	if err != nil {
		return fmt.Errorf("share datasets: %w", err)
	}
	var others fs.FileMode // mode bits of the classes that had no access
	for _, class := range []fs.FileMode{0o070, 0o007} {
		if info.Mode()&class&0o444 == 0 {
			others |= class
		}
	}
	// Otherwise the first run would create this directory world-readable.
	if err := os.Mkdir(filepath.Join(dataDir, "runs"), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("share datasets: %w", err)
	}
	if err := makeShared(filepath.Join(dataDir, sharedDir)); err != nil {
		return fmt.Errorf("share datasets: %w", err)
	}
	entries, err := os.ReadDir(dataDir)
	if err != nil {
		return fmt.Errorf("share datasets: %w", err)
	}
	for _, e := range entries {
		// A symlink grants nothing; its target has its own mode.
		if e.Name() == sharedDir || e.Type()&fs.ModeSymlink != 0 {
			continue
		}
		about, err := e.Info()
		if err == nil && about.Mode()&others != 0 && about.Mode().Perm() != openMode(e.Name()) {
			err = os.Chmod(filepath.Join(dataDir, e.Name()), about.Mode()&^others)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("share datasets: %w", err)
		}
	}
	if through := info.Mode() | others&0o111; through != info.Mode() {
		if err := os.Chmod(dataDir, through); err != nil {
			return fmt.Errorf("share datasets: %w", err)
		}
	}
	return nil
}

// makeShared creates a directory whose contents are world-readable regardless of the writer's
// umask. An existing directory is left unchanged, because its owner may have restricted it.
func makeShared(dir string) error {
	if err := os.Mkdir(dir, 0o755); err != nil {
		if errors.Is(err, fs.ErrExist) {
			return nil
		}
		return err
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		return err
	}
	// The default ACL replaces the umask for everything created below the directory. Not every file
	// system supports it.
	_ = unix.Setxattr(dir, "system.posix_acl_default", readableACL(), 0)
	return nil
}

// readableACL returns u::rwx,g::rx,o::rx in the kernel's encoding (linux/posix_acl_xattr.h).
func readableACL() []byte {
	acl := binary.LittleEndian.AppendUint32(nil, 2) // format version
	for _, entry := range [][2]uint16{{0x01, 7}, {0x04, 5}, {0x20, 5}} {
		acl = binary.LittleEndian.AppendUint16(acl, entry[0])
		acl = binary.LittleEndian.AppendUint16(acl, entry[1])
		acl = binary.LittleEndian.AppendUint32(acl, 0xffffffff) // no user or group ID
	}
	return acl
}
