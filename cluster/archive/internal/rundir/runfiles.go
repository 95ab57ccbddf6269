package rundir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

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
	for _, place := range []struct {
		dir, below string
		records    bool
	}{{rf.RunsDir, dirOf(run), false}, {rf.Records(run.Token.String()), "", true}} {
		d, err := OpenBelow(place.dir, place.below)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return 0, err
		}
		w := Walker{Dir: d, built: rf.environments(d), Batch: MaxPage, Looks: math.MaxInt, Visit: func(name string, info fs.FileInfo, why error) error {
			first, _, _ := strings.Cut(name, "/")
			if why != nil || strings.HasPrefix(name, runs.InputsFile) || skip(name) || place.records && (!isRecord(first) || isUnlisted(name)) {
				return nil
			}
			id := StampOf(info)
			if file := [2]uint64{id.dev, id.ino}; id.names > 1 {
				if seen[file] {
					return nil
				}
				seen[file] = true
			}
			if place.records {
				id.size = rf.VisibleSize(run, path.Join(runs.Records, name), id)
			}
			sum.Add(uint64(id.size))
			return nil
		}}
		err = w.Walk(ctx, ".", nil, MaxDepth)
		if errors.Is(err, ErrEnough) { // a directory exceeds the entry limit
			err = nil
		}
		if err = errors.Join(err, d.Close()); err != nil {
			return 0, fmt.Errorf("measure the files of experiment %d: %w", run.Experiment, err)
		}
	}
	return sum.Bytes(), nil
}

// isRecord reports whether the named file in an attempt's record directory is archived with the
// attempt's own files.
func isRecord(name string) bool {
	return name == path.Base(runs.Output) || isUnlisted(name) || strings.HasPrefix(name, "checkpoint-") && strings.HasSuffix(name, ".json") || strings.HasPrefix(name, KeptMark)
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
	all := &Tree{}
	missing, gone := 0, false
	for _, place := range []struct {
		dir, below string
		records    bool
	}{{rf.Records(run.Token.String()), "", true}, {rf.RunsDir, dirOf(run), false}} {
		d, err := OpenBelow(place.dir, place.below)
		if errors.Is(err, fs.ErrNotExist) {
			missing++
			gone = !place.records
			continue
		}
		if err != nil {
			return nil, err
		}
		t, err := rf.environments(d).walk(ctx)
		if err == nil && !place.records {
			all.Inputs = rf.inputs.of(d) // after the walk; see runs.Inputs.Deleted
			all.Deleted = all.Inputs.Deleted(t.mayHave, t.Shape.Readlink)
			t.Shape.Layers = d.describeLayers()
		}
		if err = errors.Join(err, d.Close()); err != nil {
			return nil, err
		}
		for _, f := range t.Files {
			if place.records {
				if !isRecord(f.Path) {
					continue
				}
				f.Path = path.Join(runs.Records, f.Path)
			}
			f.Input, f.info = !place.records && all.Inputs.Supplied(f.Path, f.info), nil
			all.Files = append(all.Files, f)
		}
		if !place.records {
			all.Omitted, all.Skipped, all.Shape = t.Omitted, t.Skipped, t.Shape
		}
	}
	if missing == 2 {
		return nil, fs.ErrNotExist
	}
	all.Partly = gone
	Sort(all.Files)
	return all, nil
}

// Section is an open file, limited to the size that it had when it was opened.
type Section struct {
	*io.SectionReader
	File *os.File
}

// Close implements io.Closer.
func (s Section) Close() error { return s.File.Close() }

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
