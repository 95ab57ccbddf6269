package store

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// Quietly gives the calling goroutine a thread of its own, which yields to the jobs of this machine: a tenth of their share of a busy processor, and the disk
// when nobody else wants it. The thread ends with the goroutine, so call it only in one that was started for the work.
func Quietly() {
	const (
		nice    = 10
		ioWho   = 1       // IOPRIO_WHO_PROCESS, which means a thread
		ioClass = 3 << 13 // IOPRIO_CLASS_IDLE
	)
	runtime.LockOSThread() // never unlocked
	// Both are courtesies: where they are refused, the work is done as loudly as any.
	_ = unix.Setpriority(unix.PRIO_PROCESS, 0, nice)
	_, _, _ = unix.Syscall(unix.SYS_IOPRIO_SET, ioWho, 0, ioClass)
}
