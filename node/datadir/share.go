package datadir

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/node/worker"
)

// sharedDir is what every account of the machine may read of the data directory: the data sets that runs download.
const sharedDir = "data"

// openMode is the mode that an entry of the data directory has where experiments run under people's accounts: they pass to what is theirs, and all runs
// read what Python finds first. The worker has closed the rest before.
func openMode(entry string) fs.FileMode {
	switch entry {
	case worker.RunsDir, worker.PeopleDir:
		return 0o711
	case worker.PythonDir:
		return 0o755
	}
	return 0
}

// Share lets other accounts pass through the data directory to what is shared. All the rest is closed to them first, entry by entry, since
// until now the directory itself has kept them out. An account that may already list the directory was let in by its owner, and sees what it saw.
func Share(dataDir string) error {
	info, err := os.Stat(dataDir)
	if err != nil {
		return fmt.Errorf("share datasets: %w", err)
	}
	var others fs.FileMode // the bits of those whom the directory has kept out
	for _, class := range []fs.FileMode{0o070, 0o007} {
		if info.Mode()&class&0o444 == 0 {
			others |= class
		}
	}
	// The first run would make this one for everybody.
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
		if e.Name() == sharedDir || e.Type()&fs.ModeSymlink != 0 { // a link opens nothing: where it leads has a way of its own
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

// makeShared makes a directory in which all may read what is written, whatever the umask of who writes. One that is there stays as it is: its
// owner may have closed it.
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
	// The default ACL takes the place of the umask for all that is made below. Not every file system has it.
	_ = unix.Setxattr(dir, "system.posix_acl_default", readableACL(), 0)
	return nil
}

// readableACL is u::rwx,g::rx,o::rx as the kernel takes it (linux/posix_acl_xattr.h).
func readableACL() []byte {
	acl := binary.LittleEndian.AppendUint32(nil, 2) // the version
	for _, entry := range [][2]uint16{{0x01, 7}, {0x04, 5}, {0x20, 5}} {
		acl = binary.LittleEndian.AppendUint16(acl, entry[0])
		acl = binary.LittleEndian.AppendUint16(acl, entry[1])
		acl = binary.LittleEndian.AppendUint32(acl, 0xffffffff) // of nobody by name
	}
	return acl
}
