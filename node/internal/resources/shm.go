package resources

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// shmSpace returns the size of the shared memory file system and how much of it is used. Both are 0
// if it is missing or has no limit.
func shmSpace(dir string) (size, used int64) {
	shm, _ := diskbudget.Measure(dir) // zero after an error
	return shm.Total, shm.Total - shm.Free
}

// maxShmFiles bounds the files that one measurement of an attempt visits.
const maxShmFiles = 200_000

// shmFiles finds an attempt's files in /dev/shm. The kernel's figures cannot: they include shared
// memory elsewhere and, without a cgroup, omit files that no process maps.
type shmFiles struct {
	since   time.Time       // older files are not the attempt's
	entries map[string]bool // top-level names below which it has been seen writing
}

// measure returns the size of the files that the processes have open for writing, and of the new
// files below the top-level entries in which they have written before.
func (s *shmFiles) measure(dir string, pids []int) int64 {
	sizes := map[uint64]int64{} // by inode
	add := func(info fs.FileInfo) {
		// The change time, because archive tools restore the modification time.
		if st, ok := info.Sys().(*syscall.Stat_t); ok && !time.Unix(st.Ctim.Unix()).Before(s.since) {
			sizes[st.Ino] = st.Blocks * 512
		}
	}
	for _, pid := range pids {
		for _, f := range proc.Of(pid).Files() {
			name, below := strings.CutPrefix(f.Target, dir+"/")
			if !below || !f.Writable() {
				continue
			}
			if info, err := os.Stat(f.Path); err == nil { // also works for a deleted file
				add(info)
				top, _, _ := strings.Cut(name, "/")
				s.entries[top] = true
			}
		}
	}
	visited := 0
	for top := range s.entries {
		// The callback returns no error.
		_ = filepath.WalkDir(filepath.Join(dir, top), func(path string, d fs.DirEntry, err error) error {
			visited++
			if visited > maxShmFiles {
				return fs.SkipAll
			}
			if d == nil {
				delete(s.entries, top)
			} else if info, err := d.Info(); err == nil {
				add(info)
			}
			return nil
		})
	}
	var total int64
	for _, size := range sizes {
		total += size
	}
	return total
}
