package store

import (
	"os"

	"golang.org/x/sys/unix"
)

// writeOutEvery is after how many new bytes a pack goes to the disk: seldom enough that disks write long pieces, often enough that little memory is taken.
const writeOutEvery = 8 << 20

// writeOut begins to write the newest packs to the disk, waits for nothing, and gives back the memory of what was written since the last time. Left to
// itself the kernel would take new memory for every byte of a checkpoint, at the cost of what jobs have cached, and write it all at once when the next
// sync comes. It is only a hint: seal and Sync make packs durable.
func writeOut(dir string, newest uint32) {
	for n := max(newest, 2) - 1; n <= newest; n++ {
		f, err := os.Open(packName(dir, n))
		if err != nil {
			continue // pruned since
		}
		_ = unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE)
		uncache(f)
		f.Close()
	}
}

// uncache drops the clean pages of a file from memory. It is only a hint.
func uncache(f *os.File) { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) }
