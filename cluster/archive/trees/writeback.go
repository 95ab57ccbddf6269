package trees

import (
	"os"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// flushEvery is the amount of small files after which a copy is flushed to the disk.
const flushEvery = 128 << 20

// writeback bounds the dirty pages of a copy's small files, so that no sync of the log has to wait
// for gigabytes. Starting each file's writeback separately would prevent the kernel from merging
// the writes, as it does when it flushes the file system.
type writeback struct {
	written  atomic.Int64
	flushing sync.Mutex
}

// wrote accounts for written parts. Now and then it flushes the file system that f is on, while
// other writers continue.
func (w *writeback) wrote(f *os.File, parts []part) error {
	const page = 4096
	var size int64
	for _, p := range parts {
		if !p.file.isLarge() { // writePart starts the writeback of blocks
			size += int64((p.length + page - 1) / page * page)
		}
	}
	if total := w.written.Add(size); total/flushEvery == (total-size)/flushEvery {
		return nil
	}
	w.flushing.Lock()
	defer w.flushing.Unlock()
	return writeError(f.Name(), unix.Syncfs(int(f.Fd())))
}
