package diskbudget

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Measure measures the file system that has path. Its error is the bare errno. The parts of a node
// call their Meter instead, so that a test can replace what they see.
func Measure(path string) (Disk, error) {
	return measure(func(st *unix.Statfs_t) error { return unix.Statfs(path, st) })
}

// MeasureFile is like Measure for an open file, which may no longer have a name.
func MeasureFile(f *os.File) (Disk, error) {
	return measure(func(st *unix.Statfs_t) error { return unix.Fstatfs(int(f.Fd()), st) })
}

// Measure measures the file system that has path.
func (m Meter) Measure(path string) (Disk, error) {
	if m == nil {
		return Measure(path)
	}
	return m(path)
}

func measure(statfs func(*unix.Statfs_t) error) (Disk, error) {
	var st unix.Statfs_t
	err := statfs(&st)
	for errors.Is(err, unix.EINTR) {
		err = statfs(&st)
	}
	if err != nil {
		return Disk{}, err
	}
	return Disk{
		Total: int64(st.Blocks) * st.Bsize, Free: int64(st.Bavail) * st.Bsize, Type: st.Type,
		Inodes: int64(min(st.Files, 1<<50)), FreeInodes: int64(min(st.Ffree, 1<<50)),
	}, nil
}
