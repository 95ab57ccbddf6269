package capture

import (
	"cmp"
	"iter"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/progress"
	"github.com/deveronica/cvlab/cluster/archive/internal/publish"
	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

const (
	// maxProbed is how many of the newest changed files one look opens, of media and of others
	// each.
	maxProbed = 1000
	// staysOpen is after how long an open file is taken for one that the job keeps open.
	staysOpen = 5 * time.Second
	// slowestSave is the same, besides the time to write it, for a file that looks like part of a
	// save.
	slowestSave = time.Minute
)

// file is a file of a run, with what is known about it.
type file struct {
	rundir.File
	runs.Traits
	touched   bool // it differs from the quiet snapshot, but not in size or modification time
	inherited bool // it has the size and time that the previous attempt left
	probe          // zero unless the file differs from the quiet snapshot
}

// probe is what opening a changed file has revealed.
type probe struct {
	stamp            rundir.Stamp
	written          time.Time // by this machine's clock
	openSince        time.Time // zero unless the job had it open for writing when it was last seen
	whole, truncated bool
	continued        bool // it has grown by lines since the quiet snapshot
}

func (f file) size() int64 { return f.Stamp.Size() }

func (f file) open() bool { return !f.openSince.IsZero() }

// heavy reports whether a file may be a checkpoint, and not just a note about one.
func (f file) heavy() bool { return !f.Media && (f.Checkpoint || f.size() >= plan.LargeFile) }

// observer compares the directory of a run with its last quiet snapshot.
type observer struct {
	files *rundir.Files
	// quiet has Rev 0 before the first one. It may not be stored yet, and have unread entries.
	quiet   *snapshot.Snapshot
	streams map[string]bool // see Snapshot.Streams
	last    *look
	// complete has the stamps of the files of a later quiet state; see completeNote.
	complete map[uint64]bool
}

func newObserver(files *rundir.Files, quiet *snapshot.Snapshot) *observer {
	o := &observer{files: files, quiet: quiet, streams: map[string]bool{}, last: &look{shape: quiet.Shape}}
	for _, name := range quiet.Streams {
		o.streams[name] = true
	}
	return o
}

// look is the result of one comparison.
type look struct {
	at      time.Time
	tree    *rundir.Tree
	against *snapshot.Snapshot
	shape   snapshot.Shape
	changed []file         // the files that differ from the quiet snapshot, the newest first
	byPath  map[string]int // indexes changed
	saves   []file         // those that are neither streams nor media
	// removed lists the files of the quiet snapshot that are gone.
	removed []store.Entry
	// reshaped is when a look last found a file gone, or other directories or links.
	reshaped time.Time
	// unsynced is set if a power cut may have taken the ends of files that were closed.
	unsynced bool
}

// transient reports whether quiet snapshots omit a path. The output has its tail, and published
// checkpoints have their own snapshots.
func transient(name string) bool {
	inRecords := strings.HasPrefix(name, runs.Records+"/") && publish.SeqOf(name) == 0
	return inRecords || strings.Contains(name, "__pycache__/")
}

// covers reports whether quiet snapshots include a file.
func covers(f *rundir.File) bool { return !f.Input && !transient(f.Path) }

// look examines the files of a listing that have changed. at is when the listing was begun.
func (o *observer) look(tree *rundir.Tree, at time.Time, job Job) (*look, error) {
	l := &look{at: at, tree: tree, against: o.quiet, reshaped: o.last.reshaped, byPath: map[string]int{}}
	l.shape = tree.Shape.Without(func(name string) bool { return transient(name + "/") })
	o.compare(l)
	if len(l.removed) > len(o.last.removed) || !l.shape.Equal(o.last.shape) {
		l.reshaped = l.at
	}
	if len(l.changed) == 0 {
		return l, nil
	}
	dir, err := rundir.Open(o.files.RunsDir, o.quiet.Run)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	slices.SortStableFunc(l.changed, func(a, b file) int {
		return cmp.Or(b.Stamp.Changed().Compare(a.Stamp.Changed()), b.Modified().Compare(a.Modified()))
	})
	if job.State == Running {
		job.Started = prepared(tree)
	}
	probed := map[bool]int{}
	for i := range l.changed {
		f := &l.changed[i]
		l.byPath[f.Path] = i
		was, _ := o.quiet.Entry(f.Path)
		f.touched = was.Content.Size == f.size() && was.Modified.Equal(f.Modified())
		f.inherited = tree.Inputs.Inherited(f.Path, f.size(), f.Modified())
		isComplete := (f.inherited && f.Stamp.Changed().Before(job.Started)) || o.complete[f.Hash]
		probed[f.Media]++
		if probed[f.Media] <= maxProbed && !isComplete {
			o.examine(dir, f, l.at, job.State == Running)
		}
		isJobs := !runs.IsOutside(f.Path) // the node adds those after the job's end
		if isJobs && !f.Stream && !f.Media && !isComplete {
			l.saves = append(l.saves, *f)
		}
	}
	// A new owner or hard link changes only the change time, so that never makes the latest write.
	slices.SortStableFunc(l.saves, func(a, b file) int { return b.written.Compare(a.written) })
	touched := slices.DeleteFunc(slices.Clone(l.saves), func(f file) bool { return !f.touched })
	l.saves = append(slices.DeleteFunc(l.saves, func(f file) bool { return f.touched }), touched...)
	return l, nil
}

// compare fills l.changed and l.removed, in one pass over both sorted lists.
func (o *observer) compare(l *look) {
	if last := o.last; last.against == o.quiet && last.tree.SameFiles(l.tree) {
		for _, f := range last.changed {
			l.changed = append(l.changed, file{File: f.File, Traits: o.traits(f.Path)})
		}
		l.removed = last.removed
		return
	}
	rest := o.quiet.Entries
	for i := range l.tree.Files {
		f := &l.tree.Files[i]
		if !covers(f) {
			continue
		}
		for ; len(rest) > 0 && rest[0].Path < f.Path; rest = rest[1:] {
			l.removed = append(l.removed, rest[0])
		}
		listed := len(rest) > 0 && rest[0].Path == f.Path
		if !listed || rest[0].Stamp != f.Hash {
			l.changed = append(l.changed, file{File: *f, Traits: o.traits(f.Path)})
		}
		if listed {
			rest = rest[1:]
		}
	}
	l.removed = append(l.removed, rest...)
}

// file returns a changed file, or the zero value.
func (l *look) file(name string) file {
	if i, found := l.byPath[name]; found {
		return l.changed[i]
	}
	return file{}
}

// all yields the files that a quiet snapshot covers, sorted by path.
func (o *observer) all(l *look) iter.Seq[file] {
	return func(yield func(file) bool) {
		for i := range l.tree.Files {
			found := &l.tree.Files[i]
			if !covers(found) {
				continue
			}
			f := l.file(found.Path)
			if f.Path == "" {
				f = file{File: *found, Traits: o.traits(found.Path)}
			}
			if !yield(f) {
				return
			}
		}
	}
}

// traits adds what was observed of a file to what its name suggests.
func (o *observer) traits(name string) runs.Traits {
	t := o.files.Classifier.Traits(name)
	t.Stream = t.Stream || o.streams[name] || runs.Bookkeeping(name)
	return t
}

// examine probes a changed file, and decides whether it is a stream. The name is not enough for
// that: epoch.txt is a part of a save, and features.h5 may be open for days.
func (o *observer) examine(dir *rundir.Dir, f *file, now time.Time, running bool) {
	if f.Stream && !o.streams[f.Path] {
		return
	}
	f.probe = o.probe(dir, *f, now, running)
	f.Stream = f.continued || (f.open() && o.keptOpen(*f, now))
	if f.Stream {
		o.streams[f.Path] = true
	} else {
		delete(o.streams, f.Path)
	}
}

// keptOpen tells a file that the job keeps open from one that it saves slowly.
func (o *observer) keptOpen(f file, now time.Time) bool {
	was, _ := o.quiet.Entry(f.Path)
	openFor := now.Sub(f.openSince)
	switch {
	case o.streams[f.Path], f.Appended && (f.size() > 0 || was.Content.Size == 0):
		return true
	case openFor <= staysOpen:
		return false
	case openFor > slowestSave+progress.ReadingTime(f.size()):
		return !f.Checkpoint || (!f.truncated && f.size() >= was.Content.Size)
	case f.Checkpoint:
		return f.whole && now.Sub(f.written) > staysOpen // the job has only forgotten to close it
	}
	return !f.truncated && (f.Text || f.size() >= was.Content.Size)
}

func (o *observer) probe(dir *rundir.Dir, f file, now time.Time, running bool) probe {
	last := o.last.file(f.Path)
	p := last.probe
	same := last.stamp.Holds(f.Stamp)
	p.stamp = f.Stamp
	if same && (!last.open() || !running) {
		return p
	}
	opened, _, err := dir.Open(f.Path)
	if err != nil {
		return probe{written: now} // reading it fails too, if it is still there
	}
	defer opened.Close()
	if !same {
		// A file server has its own clock, but the write happened between the last look and this
		// one.
		bounds := []time.Time{o.last.at, f.Stamp.Changed(), now}
		slices.SortFunc(bounds, time.Time.Compare)
		p = probe{stamp: f.Stamp, written: bounds[1]}
		if last.Stamp.SameFile(f.Stamp) {
			p.openSince = last.openSince
		}
		p.continued = f.Text && o.continues(opened, f)
		if !p.continued && (!running || !f.Media) {
			p.whole, p.truncated = o.files.Classifier.Check(f.Path, opened, f.size())
		}
	}
	switch {
	case !running:
	case rundir.OpenForWriting(opened):
		p.openSince = cmp.Or(p.openSince, now)
	default:
		p.openSince = time.Time{}
	}
	return p
}

// continues reports whether a file starts with its version in the quiet snapshot, and that ends in
// a line break. Of a long log it checks only the line break.
func (o *observer) continues(opened *os.File, f file) bool {
	was, _ := o.quiet.Entry(f.Path)
	earlier := was.Content
	if earlier.Size == 0 || f.size() <= earlier.Size {
		return false
	}
	data := make([]byte, 1)
	long := earlier.List || isUnread(was)
	if !long {
		data = make([]byte, earlier.Size)
	}
	if _, err := opened.ReadAt(data, earlier.Size-int64(len(data))); err != nil || data[len(data)-1] != '\n' {
		return false
	}
	_, truncated := o.files.Classifier.Check(f.Path, opened, earlier.Size) // a document that has grown
	return !truncated && (long || store.Sum(data) == earlier.Digest)
}
