//go:build linux

package datamove

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/node/datadir"
)

// choose ends the errors about a destination.
const choose = "\nChoose another directory with --move-to DIR"

func (m *Move) checkDestination() error {
	if subpath.Within(m.To, m.From) || subpath.Within(m.From, m.To) {
		return fmt.Errorf("cannot move %s to %s, because one contains the other%s", m.From, m.To, choose)
	}
	entries, err := os.ReadDir(m.To)
	switch {
	case datadir.Admitted(m.To):
		return fmt.Errorf("%s holds the data of another installation%s, or delete that one if you do not need it", m.To, choose)
	case len(entries) > 0:
		return fmt.Errorf("%s is not empty%s", m.To, choose)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w%s", err, choose)
	}
	mounts, err := datadir.MountPoints()
	if err != nil {
		return err
	}
	if mounts[m.To] {
		return fmt.Errorf("%s is a mount point\nChoose a directory below it: --move-to %s", m.To, filepath.Join(m.To, "cvlab"))
	}
	for at := range mounts {
		if at != m.From && subpath.Within(at, m.From) {
			return fmt.Errorf("a file system is mounted on %s, inside the data directory\nUnmount it, or keep the data where it is: --move-to %s", at, m.From)
		}
	}
	if mounts[m.From] || !sameDevice(m.From, datadir.Nearest(m.To)) {
		_, err = m.checkSpace()
	}
	return err
}

func sameDevice(a, b string) bool {
	var x, y unix.Stat_t
	return unix.Stat(a, &x) == nil && unix.Stat(b, &y) == nil && x.Dev == y.Dev
}

// checkSpace returns the size of the source, or an error if a copy would not fit.
func (m *Move) checkSpace() (size uint64, err error) {
	counted := map[uint64]bool{}
	err = filepath.WalkDir(m.From, func(_ string, d fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = d.Info()
		}
		if errors.Is(err, fs.ErrNotExist) { // the node may still be running
			return nil
		}
		if err != nil {
			return err
		}
		if st := info.Sys().(*syscall.Stat_t); !counted[st.Ino] {
			size += uint64(st.Blocks) * 512
			if !d.IsDir() && st.Nlink > 1 {
				counted[st.Ino] = true
			}
		}
		return nil
	})
	disk, diskErr := diskbudget.Measure(datadir.Nearest(m.To))
	if err = errors.Join(err, diskErr); err != nil {
		return 0, fmt.Errorf("measure %s: %w", m.From, err)
	}
	if free := uint64(disk.Free); free < size {
		return 0, fmt.Errorf("%s holds %s, but only %s is free for %s%s", m.From, term.Size(size), term.Size(free), m.To, choose)
	}
	return size, nil
}

// makeParents creates the parents of dir so that every account can traverse them.
func makeParents(dir string) error {
	defer unix.Umask(unix.Umask(0o022))
	if err := atomicfile.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return fmt.Errorf("%w%s", err, choose)
	}
	return nil
}
