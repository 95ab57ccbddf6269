package rundir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/rmtree"
	"github.com/deveronica/cvlab/executor/lib/workdir"
	"github.com/deveronica/cvlab/fsm"
)

// KeptMark is the name prefix of a directory in the records that holds hard links to the files of
// one published checkpoint. The links preserve the published content when the job replaces the
// files.
const KeptMark = "kept-"

// Files accesses the run directories and attempt records of this machine.
type Files struct {
	RunsDir    string
	Records    func(token string) string
	Self       string
	Classifier runs.Classifier
	// HoldsMetrics reports whether a file may have metrics. It may be nil.
	HoldsMetrics func(name string) bool

	monitors sync.Map // of *Monitor, by run
	quota    quota
	inputs   manifests
	packages packageRecords
}

// Delete implements Archive.Delete.
func (rf *Files) Delete(run runs.Ref) error {
	if err := snapshot.CheckRun(run); err != nil {
		return err
	}
	dir := filepath.Join(rf.RunsDir, filepath.FromSlash(dirOf(run)))
	all := []string{dir, workdir.State(dir)}
	before, err := filepath.Glob(dir + ".before-*") // left by an interrupted start
	all = append(all, before...)
	err = errors.Join(err, workdir.Release(dir))
	records := rf.Records(run.Token.String())
	entries, rerr := os.ReadDir(records)
	if !errors.Is(rerr, fs.ErrNotExist) {
		err = errors.Join(err, rerr)
	}
	for _, e := range entries {
		if isRecord(e.Name()) {
			all = append(all, filepath.Join(records, e.Name()))
		}
	}
	for _, name := range all {
		err = errors.Join(err, rmtree.Remove(name))
	}
	workdir.Prune(dir)
	_ = os.Remove(filepath.Dir(dir)) // fails while other attempts remain
	if err != nil {
		return fmt.Errorf("delete the files of experiment %d: %w", run.Experiment, err)
	}
	return nil
}

// Size implements Archive.Size.
func (rf *Files) Size(ctx context.Context, run runs.Ref, skip func(name string) bool) (uint64, error) {
	if err := snapshot.CheckRun(run); err != nil {
		return 0, err
	}
	var sum fsm.Occupancy
	seen := map[[2]uint64]bool{}
	add := func(name string, id Stamp) {
		file := [2]uint64{id.dev, id.ino}
		if strings.HasPrefix(name, runs.InputsFile) || skip(name) || seen[file] {
			return
		}
		if id.names > 1 {
			seen[file] = true
		}
		sum.Add(uint64(rf.VisibleSize(run, name, id)))
	}
	records, recordsErr := rf.WalkRecords(ctx, run)
	err := rf.eachFile(ctx, run, add)
	for _, err := range []error{err, recordsErr} {
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return 0, fmt.Errorf("measure the files of experiment %d: %w", run.Experiment, err)
		}
	}
	for _, f := range records {
		if !isUnlisted(strings.TrimPrefix(f.Path, runs.Records+"/")) {
			add(f.Path, f.Stamp)
		}
	}
	return sum.Bytes(), nil
}

// eachFile visits the files in a run's directory, even if they are too many to be copied.
func (rf *Files) eachFile(ctx context.Context, run runs.Ref, visit func(name string, id Stamp)) error {
	t, err := rf.monitored(ctx, run)
	hasExactlyTheResults := err == nil && t != nil && len(t.Files) < maxFiles && !t.hasPackages
	if hasExactlyTheResults {
		for i := range t.Files {
			if f := &t.Files[i]; !strings.HasPrefix(f.Path, runs.Records+"/") {
				visit(f.Path, f.Stamp)
			}
		}
		return nil
	}
	d, err := Open(rf.RunsDir, run)
	if err != nil {
		return err
	}
	defer d.Close()
	w := Walker{Dir: d, built: rf.environments(d), Batch: MaxPage, Looks: math.MaxInt, Visit: func(name string, info fs.FileInfo, why error) error {
		if why == nil {
			visit(name, StampOf(info))
		}
		return nil
	}}
	if err := w.Walk(ctx, ".", nil, MaxDepth); !errors.Is(err, ErrEnough) { // a directory exceeds the entry limit
		return err
	}
	return nil
}

// isRecord reports whether the named file in an attempt's record directory is archived with the
// attempt's own files.
func isRecord(name string) bool {
	isManifest := strings.HasPrefix(name, "checkpoint-") && strings.HasSuffix(name, ".json")
	return name == path.Base(runs.Output) || isUnlisted(name) || isManifest || strings.HasPrefix(name, KeptMark)
}

// isUnlisted reports whether a record is neither shown to users nor counted in a run's size.
func isUnlisted(name string) bool {
	return name == path.Base(runs.OutputTimes) || name == path.Base(runs.Packages)
}

func describe(path string, id Stamp) runs.File {
	return runs.File{Path: path, Size: id.size, Modified: time.Unix(id.mtime.Unix()).UTC()}
}

// Walk walks the records and the run directory of a local attempt.
func (rf *Files) Walk(ctx context.Context, run runs.Ref) (*Tree, error) {
	records, recordsErr := rf.WalkRecords(ctx, run)
	if recordsErr != nil && !errors.Is(recordsErr, fs.ErrNotExist) {
		return nil, recordsErr
	}
	t, err := rf.walkRun(ctx, run, nil)
	if errors.Is(err, fs.ErrNotExist) && recordsErr == nil {
		t = &Tree{Partly: true}
		err = nil
	}
	if err != nil {
		return nil, err
	}
	t.Files = t.replaceFiles([]string{runs.Records}, records)
	return t, nil
}

// WalkRecords returns the sorted records that are archived with a run.
func (rf *Files) WalkRecords(ctx context.Context, run runs.Ref) ([]File, error) {
	d, err := OpenBelow(rf.Records(run.Token.String()), "")
	if err != nil {
		return nil, err
	}
	defer d.Close()
	names, err := (&Walker{Dir: d, Batch: maxFiles}).next(ctx, ".", "")
	if names = slices.DeleteFunc(names, func(name string) bool { return !isRecord(name) }); err != nil || len(names) == 0 {
		return nil, err
	}
	t, err := walk(ctx, d, maxFiles, nil, nil, names)
	if err != nil {
		return nil, err
	}
	for i, f := range t.Files {
		t.Files[i].Path = path.Join(runs.Records, f.Path)
		t.Files[i].info = nil
	}
	return t.Files, nil
}

// walkRun walks a run's directory. n may be nil.
func (rf *Files) walkRun(ctx context.Context, run runs.Ref, n *notices) (*Tree, error) {
	d, err := Open(rf.RunsDir, run)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	t, err := rf.environments(d).walk(ctx, n)
	if err != nil {
		return nil, err
	}
	t.Inputs = rf.inputs.of(d) // after the walk; see runs.Inputs.Deleted
	t.Deleted = t.Inputs.Deleted(t.mayHave, t.Shape.Readlink)
	t.Shape.Layers = d.describeLayers()
	rf.classify(t.Files, t.Inputs)
	return t, nil
}

// classify completes the files that a walk has found in a run's directory.
func (rf *Files) classify(files []File, inputs *runs.Inputs) {
	for i := range files {
		f := &files[i]
		f.Input = inputs.Supplied(f.Path, f.info)
		f.info = nil
		f.Metrics = rf.HoldsMetrics != nil && rf.HoldsMetrics(f.Path)
		f.IsMedia = !f.Input && rf.Classifier.Traits(f.Path).Media
	}
}

// Select returns some of the current files of a run. Without its directory, the error wraps
// fs.ErrNotExist.
func (rf *Files) Select(ctx context.Context, run runs.Ref, keep func(*File) bool) (found []runs.File, err error) {
	t, err := rf.Current(ctx, run)
	if err != nil || t.Partly {
		return nil, cmp.Or(err, fs.ErrNotExist)
	}
	for i := range t.Files {
		if f := &t.Files[i]; keep(f) {
			found = append(found, f.describe())
		}
	}
	return found, nil
}

func (f *File) describe() runs.File {
	file := describe(f.Path, f.Stamp)
	file.Input = f.Input
	return file
}

// Section is an open file, limited to the size that it had when it was opened.
type Section struct {
	*io.SectionReader
	File *os.File
}

// Close implements io.Closer.
func (s Section) Close() error { return s.File.Close() }

// readAhead is how far in bytes the disk works ahead of a reader that goes through a whole file.
const readAhead = 16 << 20

// Prefetch follows a read of a part of the file, and starts to read a later part of the same size.
// The kernel's own window is smaller, and is reset whenever the file is opened.
func (s Section) Prefetch(offset, size int64) {
	const step = 512 << 10 // the kernel truncates larger requests
	for at, end := offset+readAhead, min(offset+readAhead+size, s.Size()); at < end; at += step {
		_ = unix.Fadvise(int(s.File.Fd()), at, step, unix.FADV_WILLNEED) // only a hint
	}
}

// Locate opens the directory that has a file of a local run, and returns the file's path in it.
func (rf *Files) Locate(run runs.Ref, name string) (d *Dir, file string, err error) {
	file, inRecords := strings.CutPrefix(name, runs.Records+"/")
	switch {
	case !inRecords:
		d, err = Open(rf.RunsDir, run)
	case isRecord(file):
		d, err = OpenBelow(rf.Records(run.Token.String()), "")
	default:
		err = fmt.Errorf("open %s: %w", name, fs.ErrNotExist)
	}
	return d, file, err
}

// Open opens a file of a local run at its original location. Its content is a Section.
func (rf *Files) Open(run runs.Ref, name string) (*runs.Reader, error) {
	d, file, err := rf.Locate(run, name)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	f, info, err := d.Open(file)
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		return nil, errors.Join(fmt.Errorf("open %s: %w: it is a directory", name, runs.ErrNotRegular), f.Close())
	}
	id := StampOf(info)
	if name == runs.Output {
		return outputReader(f, id), nil
	}
	return &runs.Reader{File: describe(name, id), Version: id.version(), Content: Section{io.NewSectionReader(f, 0, id.size), f}}, nil
}

// Remove removes one file of a local run.
func (rf *Files) Remove(run runs.Ref, name string) error {
	d, file, err := rf.Locate(run, name)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Remove(file)
}

// Whole reports whether the section covers all of its file.
func (s Section) Whole() bool {
	info, err := s.File.Stat()
	return err == nil && info.Size() == s.Size()
}
