// Package writes finds the files that a job writes, and those that it reads besides its inputs, in any
// language and without stopping it. It puts fanotify marks on the mounts of the job's own namespace,
// so it hears of no other process. That needs root.
package writes

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/internal/mounts"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/lib/workdir"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

const (
	writeEvents  = unix.FAN_MODIFY | unix.FAN_CLOSE_WRITE
	sharedMemory = "/dev/shm"
)

// Watcher keeps the places.Seen of a job up to date.
type Watcher struct {
	events    *os.File
	state     string
	mounts    []mounts.Mount
	namespace string
	files     fileSet
	reads     readSet
	partial   atomic.Bool
	stored    places.Seen
}

// Start watches the mount namespace of a process that has performed the mounts in list. state is
// the real path of the attempt's state directory. env is the job's environment. The caller must call
// Run.
func Start(pid int, list []mounts.Mount, state string, env []string) (*Watcher, error) {
	visible, err := proc.Of(pid).Mounts()
	if err != nil {
		return nil, fmt.Errorf("list the job's mounts: %w", err)
	}
	fd, err := unix.FanotifyInit(unix.FAN_CLOEXEC|unix.FAN_NONBLOCK|unix.FAN_UNLIMITED_QUEUE, unix.O_CLOEXEC|unix.O_NONBLOCK|unix.O_LARGEFILE)
	if err != nil {
		return nil, fmt.Errorf("start fanotify: %w", err)
	}
	w := &Watcher{
		events: os.NewFile(uintptr(fd), "fanotify"), state: state, mounts: list,
		namespace: proc.Of(pid).Link("ns/mnt"), files: newFileSet(filepath.Dir(state)), reads: newReadSet(env),
	}
	for _, point := range diskMounts(visible) {
		// Only the first event tells of a file that stays open, and only the second of a mapped
		// one.
		var mask uint64 = writeEvents
		if w.reads.covers(point) {
			mask |= unix.FAN_OPEN | unix.FAN_CLOSE_NOWRITE | unix.FAN_ONDIR
		}
		err := unix.FanotifyMark(fd, unix.FAN_MARK_ADD|unix.FAN_MARK_MOUNT, mask, unix.AT_FDCWD, proc.Of(pid).Path("root")+point)
		if err != nil && !errors.Is(err, unix.ENOENT) { // or another mount hides it
			w.Miss()
		}
	}
	if w.reads.covers(sharedMemory) { // without writes, of which a loader's workers make one for each batch
		_ = unix.FanotifyMark(fd, unix.FAN_MARK_ADD|unix.FAN_MARK_MOUNT, unix.FAN_CLOSE_NOWRITE, unix.AT_FDCWD, proc.Of(pid).Path("root")+sharedMemory)
	}
	_ = w.stored.Write(state) // without it, the node searches
	return w, nil
}

// diskMounts returns the points of the mounts to watch. A file server may hang, and would keep a
// deleted file for as long as an event refers to it.
func diskMounts(all []proc.Mount) (points []string) {
	skipped := append(localdata.RemotePoints(all), "/proc", "/sys", "/dev")
	for _, m := range all {
		isRuntime := subpath.Within(m.Point, "/run") && !subpath.Within(m.Point, "/run/media")
		if !isRuntime && !slices.ContainsFunc(skipped, func(dir string) bool { return subpath.Within(m.Point, dir) }) {
			points = append(points, m.Point)
		}
	}
	return points
}

// Inherit makes the Watcher follow the files of earlier attempts. Call it before the job starts.
func (w *Watcher) Inherit() {
	if !w.files.addInherited(workdir.Of(w.state)) {
		w.Miss()
	}
}

// Covers reports whether a process writes through the watched mounts, or has exited.
func (w *Watcher) Covers(p proc.Dir) bool {
	namespace := p.Link("ns/mnt")
	return namespace == "" || namespace == w.namespace
}

// Miss records that the job may write unseen. It is safe to call during Run.
func (w *Watcher) Miss() { w.partial.Store(true) }

const (
	// mergeTime is how long events are left in the kernel, which merges those of one file.
	mergeTime = 50 * time.Millisecond
	// storeEvery is the time between two updates of the record. An update looks at each file, so
	// pausePerFile is added.
	storeEvery   = time.Second
	pausePerFile = 2 * time.Millisecond
)

// Run follows the job until ctx is done, which must be after its end. It then closes the Watcher.
func (w *Watcher) Run(ctx context.Context) error {
	defer w.events.Close()
	conn, err := w.events.SyscallConn()
	if err != nil {
		return fmt.Errorf("read fanotify: %w", err)
	}
	defer context.AfterFunc(ctx, func() { _ = w.events.SetReadDeadline(time.Now()) })()
	due := time.Now().Add(storeEvery)
	for w.events.SetReadDeadline(due) == nil && ctx.Err() == nil {
		if conn.Read(w.drain) == nil {
			select {
			case <-ctx.Done():
			case <-time.After(mergeTime):
			}
			continue
		}
		_ = w.store(false) // the next update tries again
		due = time.Now().Add(storeEvery + time.Duration(len(w.files.followed))*pausePerFile)
	}
	return errors.Join(conn.Control(func(fd uintptr) { w.drain(fd) }), w.store(true))
}

// drain takes all events from the kernel, and reports whether there were any.
func (w *Watcher) drain(group uintptr) (found bool) {
	var event unix.FanotifyEventMetadata
	for buf := make([]byte, 128*unix.FAN_EVENT_METADATA_LEN); ; found = true {
		n, err := unix.Read(int(group), buf)
		if errors.Is(err, unix.EAGAIN) {
			return found
		}
		if err != nil { // the kernel could not open an event's file
			w.Miss()
			return true
		}
		for data := range slices.Chunk(buf[:n], unix.FAN_EVENT_METADATA_LEN) {
			_, _ = binary.Decode(data, binary.NativeEndian, &event) // it has the right size
			path, exists := pathOf(int(event.Fd))
			if exists && event.Mask&writeEvents != 0 {
				w.files.add(mounts.Outside(w.mounts, path), int(event.Fd))
			}
			if exists && event.Mask&unix.FAN_CLOSE_NOWRITE != 0 {
				w.reads.add(path, int(event.Fd), read)
			} else if exists && event.Mask&unix.FAN_OPEN != 0 {
				w.reads.add(path, int(event.Fd), opened)
			}
			_ = unix.Close(int(event.Fd)) // it was not written to
		}
		if n < len(buf) {
			return true
		}
	}
}

func (w *Watcher) store(final bool) error {
	seen := places.Seen{Paths: w.files.outside(), Partial: w.partial.Load(), Final: final}
	seen.Writes = maps.Clone(w.files.writes)
	seen.Cut = w.files.isCut
	seen.Reads = w.reads.list
	isSame := slices.Equal(seen.Paths, w.stored.Paths) && maps.Equal(seen.Writes, w.stored.Writes) && len(seen.Reads) == len(w.stored.Reads)
	if isSame && !final && seen.Partial == w.stored.Partial {
		return nil
	}
	if err := seen.Write(w.state); err != nil {
		return err
	}
	w.stored = seen
	return nil
}
