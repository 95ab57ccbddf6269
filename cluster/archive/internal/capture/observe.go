package capture

import (
	"cmp"
	"context"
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
	touched bool // it differs from the quiet snapshot, but not in size or modification time
	probe        // zero unless the file differs from the quiet snapshot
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
	files   *rundir.Files
	quiet   *snapshot.Snapshot // with Rev 0 before the first one
	streams map[string]bool    // see Snapshot.Streams
	last    *look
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
	shape   snapshot.Shape
	all     []file // that a quiet snapshot covers, sorted by path
	changed []file // those that differ from it, the newest first
	saves   []file // those of them that are neither streams nor media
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

// look lists the directory and examines the files that have changed.
func (o *observer) look(ctx context.Context, job Job) (*look, error) {
	l := &look{at: cmp.Or(job.Ended, time.Now()), reshaped: o.last.reshaped}
	var err error
	if l.tree, err = o.files.Walk(ctx, o.quiet.Run); err != nil {
		return nil, err
	}
	dir, err := rundir.Open(o.files.RunsDir, o.quiet.Run)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	l.shape = l.tree.Shape.Without(func(name string) bool { return transient(name + "/") })
	var changed []int
	for _, found := range l.tree.Files {
		if found.Input || transient(found.Path) {
			continue
		}
		if e, _ := o.quiet.Entry(found.Path); e.Stamp != found.Stamp.Hash() {
			changed = append(changed, len(l.all))
		}
		l.all = append(l.all, file{File: found, Traits: o.traits(found.Path)})
	}
	slices.SortStableFunc(changed, func(i, j int) int {
		a, b := l.all[i], l.all[j]
		return cmp.Or(b.Stamp.Changed().Compare(a.Stamp.Changed()), b.Modified().Compare(a.Modified()))
	})
	if job.State == Running {
		job.Started = prepared(l.tree)
	}
	probed := map[bool]int{}
	for _, i := range changed {
		f := &l.all[i]
		was, _ := o.quiet.Entry(f.Path)
		f.touched = was.Content.Size == f.size() && was.Modified.Equal(f.Modified())
		inherited := f.Stamp.Changed().Before(job.Started) && l.tree.Inputs.Inherited(f.Path, f.size(), f.Modified())
		probed[f.Media]++
		if probed[f.Media] <= maxProbed && !inherited {
			o.examine(dir, f, l.at, job.State == Running)
		}
		l.changed = append(l.changed, *f)
		if !f.Stream && !f.Media && !inherited {
			l.saves = append(l.saves, *f)
		}
	}
	// A new owner or hard link changes only the change time, so that never makes the latest write.
	slices.SortStableFunc(l.saves, func(a, b file) int { return b.written.Compare(a.written) })
	touched := slices.DeleteFunc(slices.Clone(l.saves), func(f file) bool { return !f.touched })
	l.saves = append(slices.DeleteFunc(l.saves, func(f file) bool { return f.touched }), touched...)
	for _, e := range o.quiet.Entries {
		if _, found := l.file(e.Path); !found {
			l.removed = append(l.removed, e)
		}
	}
	if len(l.removed) > len(o.last.removed) || !l.shape.Equal(o.last.shape) {
		l.reshaped = l.at
	}
	return l, nil
}

func (l *look) file(name string) (file, bool) {
	i, found := slices.BinarySearchFunc(l.all, name, func(f file, name string) int { return strings.Compare(f.Path, name) })
	if !found {
		return file{}, false
	}
	return l.all[i], true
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
	f.Stream = f.continued || f.open() && o.keptOpen(*f, now)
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
		return !f.Checkpoint || !f.truncated && f.size() >= was.Content.Size
	case f.Checkpoint:
		return f.whole && now.Sub(f.written) > staysOpen // the job has only forgotten to close it
	}
	return !f.truncated && (f.Text || f.size() >= was.Content.Size)
}

func (o *observer) probe(dir *rundir.Dir, f file, now time.Time, running bool) probe {
	last, _ := o.last.file(f.Path)
	p, same := last.probe, last.stamp.Holds(f.Stamp)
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
	if !earlier.List {
		data = make([]byte, earlier.Size)
	}
	if _, err := opened.ReadAt(data, earlier.Size-int64(len(data))); err != nil || data[len(data)-1] != '\n' {
		return false
	}
	_, truncated := o.files.Classifier.Check(f.Path, opened, earlier.Size) // a document that has grown
	return !truncated && (earlier.List || store.Sum(data) == earlier.Digest)
}
