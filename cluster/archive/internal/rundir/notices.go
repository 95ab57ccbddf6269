package rundir

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"os"
	"path"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// quota counts the inotify instances and watches of all runs. The kernel limits both per account,
// so they leave three quarters to the account's other programs.
type quota struct{ instances, watches atomic.Int64 }

var maxInstances, maxWatches = shareOf("max_user_instances", 128), shareOf("max_user_watches", 8192)

func shareOf(setting string, fallback int64) func() int64 {
	return sync.OnceValue(func() int64 {
		limit, _ := strconv.ParseInt(strings.TrimSpace(proc.Root.Read("sys/fs/inotify/"+setting)), 10, 64)
		return cmp.Or(limit, fallback) / 4
	})
}

// notices collects the kernel's notifications of changes in the directories of one run. A nil
// value watches nothing. It is not safe for concurrent use.
type notices struct {
	fd    int
	quota *quota
	dirs  map[int32]string // by watch descriptor
	// partial is set once a directory could not be watched.
	partial bool
	buf     [16 << 10]byte
}

// newNotices returns nil if no inotify instance is available.
func newNotices(q *quota) *notices {
	if q.instances.Add(1) <= maxInstances() {
		if fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK); err == nil {
			return &notices{fd: fd, quota: q, dirs: map[int32]string{}}
		}
	}
	q.instances.Add(-1)
	return nil
}

func (n *notices) close() {
	if n != nil {
		_ = unix.Close(n.fd) // it was only read
		n.quota.instances.Add(-1)
		n.quota.watches.Add(-int64(len(n.dirs)))
	}
}

// watch adds an open directory, or records its new name.
func (n *notices) watch(name string, dir *os.File) {
	const changes = unix.IN_CREATE | unix.IN_DELETE | unix.IN_MOVE | unix.IN_MODIFY | unix.IN_ATTRIB | unix.IN_CLOSE_WRITE
	if n == nil || n.partial {
		return
	}
	wd, err := unix.InotifyAddWatch(n.fd, proc.FDPath(dir.Fd()), changes|unix.IN_ONLYDIR|unix.IN_EXCL_UNLINK)
	if err != nil {
		n.partial = true
		return
	}
	if _, known := n.dirs[int32(wd)]; !known {
		n.partial = n.quota.watches.Add(1) > maxWatches()
	}
	n.dirs[int32(wd)] = name
}

// take adds the paths that have changed since the last call to a set. It reports false if there
// may be others.
func (n *notices) take(changed map[string]bool) (complete bool) {
	if n == nil {
		return false
	}
	complete = !n.partial
	for range 100 { // a job may cause events faster than they are read
		size, err := unix.Read(n.fd, n.buf[:])
		if err != nil {
			return complete && errors.Is(err, unix.EAGAIN)
		}
		for events := n.buf[:size]; len(events) > 0; {
			wd := int32(binary.NativeEndian.Uint32(events))
			mask := binary.NativeEndian.Uint32(events[4:])
			end := unix.SizeofInotifyEvent + binary.NativeEndian.Uint32(events[12:])
			name := bytes.TrimRight(events[unix.SizeofInotifyEvent:end], "\x00")
			events = events[end:]
			switch dir, watched := n.dirs[wd]; {
			case !watched:
				complete = complete && mask&unix.IN_Q_OVERFLOW == 0
			case mask&unix.IN_IGNORED != 0:
				delete(n.dirs, wd)
				n.quota.watches.Add(-1)
				complete = complete && dir != "."
			case len(name) > 0:
				changed[path.Join(dir, runs.EscapePath(string(name)))] = true
			}
		}
	}
	return complete
}
