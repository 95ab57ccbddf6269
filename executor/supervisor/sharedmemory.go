package supervisor

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// sharedDir is the memory-backed shared memory directory. Files that a killed job leaves there use
// memory until they are removed, and data loaders die with "bus error" once it is full.
const sharedDir = "/dev/shm"

// sharedMemory tracks the files that a job has created in a shared memory directory. Other
// processes of the same account use it too, so a file belongs to the job only if one of the job's
// processes had it open when it was new.
type sharedMemory struct {
	dir  string
	root int // its descendants are the job's processes
	uid  int // the job's user ID
	log  *slog.Logger
	made map[string]uint64 // inode by name
}

// noteShared starts tracking the files that the job creates in shared memory, and returns a
// function that removes them once all of the job's processes have exited. Without inotify, nothing
// is tracked.
func (s *standing) noteShared() func() {
	m := &sharedMemory{dir: sharedDir, root: os.Getpid(), uid: os.Geteuid(), log: s.log, made: map[string]uint64{}}
	if s.rec.Account != nil {
		m.uid = int(s.rec.Account.UID)
	}
	f, err := m.watch()
	if err != nil {
		s.log.Info("the job's shared memory files will not be cleaned up", "error", err)
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { m.run(ctx, f) })
	return func() {
		cancel()
		running.Wait()
		m.free()
	}
}

func (m *sharedMemory) watch() (*os.File, error) {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return nil, fmt.Errorf("watch %s: %w", m.dir, err)
	}
	f := os.NewFile(uintptr(fd), "inotify")
	if _, err := unix.InotifyAddWatch(fd, m.dir, unix.IN_CREATE|unix.IN_ONLYDIR); err != nil {
		f.Close()
		return nil, fmt.Errorf("watch %s: %w", m.dir, err)
	}
	return f, nil
}

// Data loaders may create many files per second. Scans of the job's processes are therefore limited
// to one second in total, plus a fiftieth of the elapsed time.
const (
	firstLooks = time.Second
	shareLooks = 50
)

func (m *sharedMemory) run(ctx context.Context, f *os.File) {
	defer f.Close()
	stop := context.AfterFunc(ctx, func() { _ = f.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	buf := make([]byte, 16<<10)
	start := time.Now()
	looked := -firstLooks
	for {
		n, err := f.Read(buf)
		if err != nil {
			return
		}
		began := time.Now()
		names := map[string]bool{}
		for name := range changes(buf[:n]) {
			names[name] = true
		}
		m.claim(names)
		looked += time.Since(began)
		_ = backoff.Sleep(ctx, looked*shareLooks-time.Since(start))
	}
}

// claim records which of the new files a process of the job has open. PyTorch closes its files
// immediately, but puts the PID in their names.
func (m *sharedMemory) claim(names map[string]bool) {
	for _, p := range proc.Descendants(m.root) {
		mark := "torch_" + strconv.Itoa(p.PID) + "_"
		for name := range names {
			if strings.HasPrefix(name, mark) {
				m.note(name)
			}
		}
		for _, name := range openBelow(p.PID, m.dir) {
			if names[name] {
				m.note(name)
			}
		}
	}
}

func (m *sharedMemory) note(name string) {
	info, err := os.Lstat(filepath.Join(m.dir, name))
	if err != nil || !info.Mode().IsRegular() {
		return
	}
	// A job may open files that another account lets it read, and those must not be removed on its
	// behalf.
	if made := info.Sys().(*syscall.Stat_t); int(made.Uid) == m.uid {
		m.made[name] = made.Ino
	}
}

// openBelow returns the names of the files directly in dir that a process has open.
func openBelow(pid int, dir string) (names []string) {
	for _, f := range proc.Of(pid).Files() {
		if filepath.Dir(f.Target) == dir {
			names = append(names, filepath.Base(f.Target))
		}
	}
	return names
}

// free removes the job's files that no process uses anymore.
func (m *sharedMemory) free() {
	left := map[string]string{} // name by path
	for name, inode := range m.made {
		path := filepath.Join(m.dir, name)
		if info, err := os.Lstat(path); err == nil && info.Sys().(*syscall.Stat_t).Ino == inode {
			left[path] = name
		}
	}
	if len(left) == 0 {
		return
	}
	for _, p := range proc.All() {
		for _, name := range openBelow(p.PID, m.dir) {
			delete(left, filepath.Join(m.dir, name))
		}
		maps := p.Dir().Read("maps")
		for path := range left {
			if strings.Contains(maps, path) {
				delete(left, path)
			}
		}
	}
	for path := range left {
		if err := os.Remove(path); err != nil && !os.IsNotExist(err) {
			m.log.Warn("could not remove a shared memory file of the job", "path", path, "error", err)
			continue
		}
		m.log.Info("removed the job's leftover shared memory files", "path", path)
	}
}
