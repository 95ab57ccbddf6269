package diskspace

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/lib/workdir"
)

// Resource is something that a file system can run out of.
type Resource int

// The resources of a file system.
const (
	Bytes Resource = iota
	Inodes
	resources
)

// amount is a quantity of each Resource.
type amount [resources]int64

const (
	maxDepth = 64
	// maxPlaces bounds the files, and the directories, that are remembered outside a run directory.
	maxPlaces = 4096
)

// meter measures what one run has written to a file system since its start.
//
// The run directory and the writable layers are walked. Elsewhere, the kernel does not record who
// wrote a file. The meter counts the files that it has seen the run write, and the files of the
// same owner that have changed beside them. Those may be another program's, so their growth counts
// only as far as the run's processes have written at all.
type meter struct {
	run    Run
	device uint64

	files   map[string]uint64 // inodes of the files outside, by path
	dirs    map[string]uint32 // owners of the files outside, by directory
	outside amount            // found at the last measurement
	written amount            // bytes and write calls of the run's processes
	charged amount            // the part of outside that counts

	used     amount
	measured time.Time
	cost     time.Duration

	running bool // it has processes
	stopped bool // the guard has killed it
	ended   bool // its end has been reported
}

func newMeter(run Run, device uint64) *meter {
	return &meter{run: run, device: device, files: map[string]uint64{}, dirs: map[string]uint32{}}
}

// tally adds up files. It counts each inode once.
type tally struct {
	meter *meter
	sum   amount
	seen  map[uint64]bool // inodes that may be met again
}

// add counts a file if it is on the meter's file system and has changed since the run's start.
// Unless remember is set, the file must not be met again under the same name.
func (t *tally) add(st *unix.Stat_t, remember bool) {
	if st.Dev != t.meter.device || t.seen[st.Ino] || time.Unix(st.Ctim.Unix()).Before(t.meter.run.Started) {
		return
	}
	if _, watched := t.seen[st.Ino]; watched || remember || st.Nlink > 1 {
		t.seen[st.Ino] = true
	}
	t.sum[Bytes] += st.Blocks * 512
	t.sum[Inodes]++
}

// measure updates m.used. The output counts only above outputAllowance bytes, because the
// supervisor truncates it where it can.
func (m *meter) measure(ctx context.Context, pids []int, outputAllowance int64) {
	began := time.Now()
	open := m.openFiles(pids)
	t := tally{meter: m, seen: map[uint64]bool{}}
	for _, f := range open {
		t.seen[f.stat.Ino] = false
	}
	var out unix.Stat_t
	if unix.Lstat(m.run.Output, &out) == nil {
		if out.Blocks*512 > outputAllowance {
			t.add(&out, true)
		}
		t.seen[out.Ino] = true
	}
	for _, dir := range []string{workdir.Resolve(m.run.Dir), workdir.State(m.run.Dir)} {
		m.walk(ctx, unix.AT_FDCWD, dir, maxDepth, func(st *unix.Stat_t) { t.add(st, false) })
	}
	inside := t.sum

	t.sum = amount{}
	for _, f := range open {
		if !t.seen[f.stat.Ino] {
			m.remember(f)
			t.add(&f.stat, true)
		}
	}
	for path, inode := range m.files {
		var st unix.Stat_t
		if unix.Lstat(path, &st) != nil || st.Ino != inode {
			delete(m.files, path)
			continue
		}
		t.add(&st, true)
	}
	for dir, owner := range m.dirs {
		m.walk(ctx, unix.AT_FDCWD, dir, 1, func(st *unix.Stat_t) {
			if st.Uid == owner && st.Mode&unix.S_IFMT == unix.S_IFREG {
				t.add(st, false)
			}
		})
	}

	written := writtenBy(pids)
	for r := range resources {
		grown := min(t.sum[r]-m.outside[r], max(0, written[r]-m.written[r]))
		m.charged[r] = max(0, m.charged[r]+grown)
		m.used[r] = inside[r] + m.charged[r]
	}
	m.outside = t.sum
	m.written = written
	m.measured = time.Now()
	m.cost = m.measured.Sub(began)
}

// remember notes where the run writes, so that those files still count when they are closed. A path
// from the run's own mount namespace may mean nothing here.
func (m *meter) remember(f openFile) {
	var st unix.Stat_t
	if unix.Lstat(f.path, &st) != nil || st.Dev != f.stat.Dev || st.Ino != f.stat.Ino {
		return
	}
	if len(m.files) < maxPlaces {
		m.files[f.path] = st.Ino
	}
	// Everybody writes to a sticky directory, such as /tmp.
	if dir := filepath.Dir(f.path); len(m.dirs) < maxPlaces && unix.Lstat(dir, &st) == nil && st.Mode&unix.S_ISVTX == 0 {
		m.dirs[dir] = f.stat.Uid
	}
}

// walk visits the entries below a directory, without following links or leaving the file system.
// It skips what it cannot read, because the job may change anything at any time.
func (m *meter) walk(ctx context.Context, parent int, name string, depth int, visit func(*unix.Stat_t)) {
	fd, err := unix.Openat(parent, name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	dir := os.NewFile(uintptr(fd), name)
	defer dir.Close()
	for err == nil && ctx.Err() == nil {
		var names []string
		names, err = dir.Readdirnames(1024)
		for _, name := range names {
			var st unix.Stat_t
			if unix.Fstatat(fd, name, &st, unix.AT_SYMLINK_NOFOLLOW|unix.AT_NO_AUTOMOUNT) != nil || st.Dev != m.device {
				continue
			}
			visit(&st)
			if st.Mode&unix.S_IFMT == unix.S_IFDIR && depth > 1 {
				m.walk(ctx, fd, name, depth-1, visit)
			}
		}
	}
}

// openFile is a regular file that a process has open for writing.
type openFile struct {
	path string
	stat unix.Stat_t
}

// openFiles returns the files on the meter's file system that the processes are writing, including
// deleted ones.
func (m *meter) openFiles(pids []int) []openFile {
	var files []openFile
	for _, pid := range pids {
		for _, open := range proc.Of(pid).Files() {
			if !open.Writable() {
				continue
			}
			// The file may be on a network file system that hangs, so ask for cached attributes
			// first.
			var x unix.Statx_t
			err := unix.Statx(unix.AT_FDCWD, open.Path, unix.AT_STATX_DONT_SYNC, unix.STATX_TYPE, &x)
			if err == nil && unix.Mkdev(x.Dev_major, x.Dev_minor) != m.device {
				continue
			}
			f := openFile{path: open.Target} // without a path it counts while it is open
			if unix.Stat(open.Path, &f.stat) == nil && f.stat.Dev == m.device && f.stat.Mode&unix.S_IFMT == unix.S_IFREG {
				files = append(files, f)
			}
		}
	}
	return files
}

// writtenBy returns the bytes and the write calls of processes and of the children that they have
// waited for. The kernel counts writes to mapped files only in write_bytes, and writes to tmpfs
// only in wchar.
func writtenBy(pids []int) amount {
	var sum amount
	for _, pid := range pids {
		io := proc.Of(pid).Numbers("io")
		sum[Bytes] += max(io["wchar"], io["write_bytes"])
		sum[Inodes] += io["syscw"]
	}
	return sum
}
