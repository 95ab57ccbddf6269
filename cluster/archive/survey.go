package archive

import (
	"bytes"
	"cmp"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/saves"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

const (
	// maxProbed is how many of the newest changed files one survey opens, of media and of others each.
	maxProbed = 1000
	// longestLine is how far from the end of a log the last line break is searched.
	longestLine = 256 << 10
)

// probe is what opening a changed file has revealed.
type probe struct {
	id        Stamp
	openSince time.Time // zero unless the job has it open for writing
	format    saves.Format
	appended  bool // it continues the complete lines of the restore point's version
}

// surveyor compares the directory of a run with its restore point.
type surveyor struct {
	point   *record          // empty, with Rev 0, before the first one
	probes  map[string]probe // from the last survey while the job ran
	streams map[string]bool  // files that the job keeps open, and logs
}

func newSurveyor(point *record) *surveyor {
	s := &surveyor{point: point, streams: map[string]bool{}}
	for _, name := range point.Streams {
		s.streams[name] = true
	}
	return s
}

// survey is the result of one comparison.
type survey struct {
	saves.Change
	files   []found // all that a restore point covers
	changed []found // those that differ from it
	logs    map[string]bool
	shape   shape
}

func (f found) modified() time.Time { return time.Unix(f.id.mtime.Unix()) }

// mark identifies a version of a file in a restore point. Unlike a Stamp, it survives a reboot and
// a change of owner.
func (f found) mark() uint64 { return uint64(f.id.size)*1099511628211 ^ uint64(f.id.mtime.Nano()) }

// transient reports whether a path belongs to cvlab or is a cache, so that no attempt resumes from it.
func transient(name string, t *tree) bool {
	top, rest, below := strings.Cut(name, "/")
	switch {
	case below && strings.HasPrefix(top, runs.Records), strings.Contains(name, "__pycache__/"):
		return true
	case top == "code":
		return strings.HasPrefix(rest, ".git/") || strings.HasPrefix(rest, runs.Records+"/")
	case top == "resume": // the copy of a published checkpoint
		_, copied := t.file("resume.json")
		return copied
	}
	return false
}

// survey examines the files that have changed. dir is the open run directory.
func (s *surveyor) survey(t *tree, dir *RunDir, job saves.Job) *survey {
	v := &survey{logs: map[string]bool{}, shape: t.shape.without(func(name string) bool { return transient(name+"/", t) })}
	v.Job, v.At, v.HasPoint = job, time.Now(), s.point.Rev > 0
	for _, f := range t.files {
		if transient(f.path, t) || f.modified().Equal(fsm.CodeTime()) || strings.HasSuffix(f.path, "-shm") && saves.Database(f.path) != "" {
			continue
		}
		v.files = append(v.files, f)
		if e, ok := s.point.entry(f.path); !ok || e.Stamp != f.mark() {
			v.changed = append(v.changed, f)
		}
	}
	slices.SortStableFunc(v.changed, func(a, b found) int { return cmp.Compare(b.id.mtime.Nano(), a.id.mtime.Nano()) })
	probes, probed := map[string]probe{}, map[bool]int{}
	for _, f := range v.changed {
		media := saves.IsMedia(f.path)
		if probed[media]++; probed[media] <= maxProbed {
			probes[f.path] = s.probe(dir, f, job)
			v.logs[f.path] = s.isLog(f, probes[f.path], v)
		}
	}
	s.probes = probes
	for _, f := range v.files {
		if _, known := v.logs[f.path]; !known && (s.streams[f.path] || saves.IsStream(f.path)) {
			v.logs[f.path] = true
		}
		if p := probes[f.path]; !v.logs[f.path] {
			v.Now = append(v.Now, saves.File{Path: f.path, Size: f.id.size, Modified: f.modified(), Open: !p.openSince.IsZero(), Format: p.format})
		}
	}
	for _, e := range s.point.entries {
		if !v.logs[e.Path] && !s.streams[e.Path] && !saves.IsStream(e.Path) {
			v.Before = append(v.Before, saves.File{Path: e.Path, Size: e.Content.Size, Modified: e.Modified})
		}
	}
	for name := range v.shape.Dirs {
		if _, ok := s.point.Shape.Dirs[name]; !ok {
			v.NewDirs = append(v.NewDirs, name)
		}
	}
	return v
}

// isLog decides whether a changed file is written continuously, and so belongs to no save. The name
// is not enough: epoch.txt is a part of a save, and features.h5 may be open for days.
func (s *surveyor) isLog(f found, p probe, v *survey) bool {
	open := !p.openSince.IsZero()
	was, _ := s.point.entry(f.path)
	lines := saves.IsText(f.path) && path.Ext(f.path) != ".json"
	kept := open && (s.streams[f.path] || v.Job == saves.Running && v.At.Sub(p.openSince) > saves.Confirmed && p.format != saves.Torn)
	is := p.appended || open && lines && was.Content.Size == 0 || kept && !saves.IsCheckpoint(f.path) && !saves.IsMedia(f.path)
	if delete(s.streams, f.path); is {
		s.streams[f.path] = true
	}
	return is || saves.IsStream(f.path)
}

func (s *surveyor) probe(dir *RunDir, f found, job saves.Job) probe {
	last := s.probes[f.path]
	if last.id == f.id && (last.openSince.IsZero() || job != saves.Running) {
		return last
	}
	p := probe{id: f.id}
	if last.id.ino == f.id.ino {
		p.openSince = last.openSince
	}
	if saves.IsStream(f.path) {
		return p
	}
	file, _, err := dir.Open(f.path)
	if err != nil {
		return probe{} // reading it fails too, if it is still there
	}
	defer file.Close()
	switch {
	case job != saves.Running:
	case !openForWriting(file):
		p.openSince = time.Time{}
	case p.openSince.IsZero():
		p.openSince = time.Now()
	}
	if last.id == f.id {
		p.format, p.appended = last.format, last.appended
		return p
	}
	if was, ok := s.point.entry(f.path); ok && saves.IsText(f.path) {
		p.appended = continues(file, f.id.size, was.Content)
	}
	if job != saves.Running || !saves.IsMedia(f.path) {
		p.format = saves.Check(f.path, file, f.id.size)
	}
	if path.Ext(f.path) == ".json" && p.appended { // one value per line, not a document that has grown
		p.appended = saves.Check(f.path, file, s.sizeOf(f.path)) == saves.Whole
	}
	return p
}

func (s *surveyor) sizeOf(name string) int64 {
	e, _ := s.point.entry(name)
	return e.Content.Size
}

// continues reports whether a file starts with earlier content that ends in a line break. Of content
// with several chunks it checks only the line break.
func continues(f *os.File, size int64, earlier store.Content) bool {
	if earlier.Size == 0 || size <= earlier.Size {
		return false
	}
	data := make([]byte, 1)
	if !earlier.List {
		data = make([]byte, earlier.Size)
	}
	_, err := f.ReadAt(data, earlier.Size-int64(len(data)))
	return err == nil && data[len(data)-1] == '\n' && (earlier.List || store.Sum(data) == earlier.Digest)
}

// openForWriting reports whether any process has a file open for writing: the kernel then refuses a
// read lease. The lease is returned at once. Network file systems refuse leases for other reasons.
func openForWriting(f *os.File) bool {
	var fsys unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &fsys) != nil {
		return false
	}
	switch uint32(fsys.Type) {
	case unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC:
		return false
	}
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
	if err == nil {
		_, _ = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK) // closing the file also ends it
	}
	return err == unix.EAGAIN
}

// wholeLines returns the size of a log without a partial last line. Other streams keep their size.
func wholeLines(name string, f io.ReaderAt, size int64) int64 {
	if !saves.IsText(name) {
		return size
	}
	end := make([]byte, min(size, longestLine))
	start := size - int64(len(end))
	if _, err := f.ReadAt(end, start); err != nil {
		return size
	}
	if i := bytes.LastIndexAny(end, "\r\n"); i >= 0 || start == 0 {
		return start + int64(i) + 1
	}
	return size
}

// without returns a copy that lacks the selected links and directories.
func (s shape) without(drop func(name string) bool) shape {
	out := shape{maps.Clone(s.Links), maps.Clone(s.Dirs)}
	maps.DeleteFunc(out.Links, func(name, _ string) bool { return drop(name) })
	maps.DeleteFunc(out.Dirs, func(name string, _ dirInfo) bool { return drop(name) })
	return out
}

// undone returns the shape of the directory after a plan. A link to an unfinished save gets the
// target that it had in the restore point.
func (v *survey) undone(plan saves.Plan, point *record) shape {
	if len(plan.Back)+len(plan.Dirs) == 0 {
		return v.shape
	}
	gone := func(name string) bool {
		_, back := slices.BinarySearch(plan.Back, name)
		_, was := point.entry(name)
		return back && !was || slices.ContainsFunc(plan.Dirs, func(dir string) bool { return strings.HasPrefix(name+"/", dir+"/") })
	}
	out := v.shape.without(gone)
	for name, target := range out.Links {
		if to, inside := linkTarget(point.Run, name, target); !inside || !gone(to) {
			continue
		}
		if delete(out.Links, name); point.Shape.Links[name] != "" {
			out.Links[name] = point.Shape.Links[name]
		}
	}
	return out
}
