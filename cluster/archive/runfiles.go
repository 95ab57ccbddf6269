package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/rmtree"
	"github.com/deveronica/cvlab/executor/lib/workdir"
	"github.com/deveronica/cvlab/fsm"
)

// runFiles accesses the run directories and attempt records of this machine.
type runFiles struct {
	runsDir string
	records func(token string) string
	self    string
	logger  *slog.Logger
}

// Delete implements Archive.Delete.
func (rf *runFiles) Delete(run runs.Ref) error {
	if err := checkRun(run); err != nil {
		return err
	}
	dir := filepath.Join(rf.runsDir, filepath.FromSlash(dirOf(run)))
	all := []string{dir}
	before, err := filepath.Glob(dir + ".before-*") // left by an interrupted start
	all = append(all, before...)
	err = errors.Join(err, workdir.Release(dir))
	records := rf.records(run.Token.String())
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
func (rf *runFiles) Size(ctx context.Context, run runs.Ref) (uint64, error) {
	if err := checkRun(run); err != nil {
		return 0, err
	}
	var sum fsm.Occupancy
	seen := map[[2]uint64]bool{}
	for _, place := range []struct {
		dir, below string
		records    bool
	}{{rf.runsDir, dirOf(run), false}, {rf.records(run.Token.String()), "", true}} {
		d, err := openDir(place.dir, place.below)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return 0, err
		}
		w := walker{dir: d, batch: maxPage, looks: math.MaxInt, visit: func(name string, info fs.FileInfo, why error) error {
			first, _, _ := strings.Cut(name, "/")
			if why != nil || place.records && (!isRecord(first) || name == path.Base(runs.OutputTimes)) {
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
				id.size = rf.visibleSize(run, path.Join(runs.Records, name), id)
			}
			sum.Add(uint64(id.size))
			return nil
		}}
		err = w.walk(ctx, ".", nil, maxDepth)
		if errors.Is(err, errEnough) { // a directory exceeds the entry limit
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
	return name == path.Base(runs.Output) || name == path.Base(runs.OutputTimes) || strings.HasPrefix(name, "checkpoint-") && strings.HasSuffix(name, ".json") || strings.HasPrefix(name, keptMark)
}

func fileOf(path string, id Stamp) runs.File {
	return runs.File{Path: path, Size: id.size, Modified: time.Unix(id.mtime.Unix()).UTC()}
}

// findOwn walks the records and the run directory of a local attempt.
func (rf *runFiles) findOwn(ctx context.Context, run runs.Ref) (*tree, error) {
	all := &tree{}
	missing, gone := 0, false
	for _, place := range []struct {
		dir, below string
		records    bool
	}{{rf.records(run.Token.String()), "", true}, {rf.runsDir, dirOf(run), false}} {
		d, err := openDir(place.dir, place.below)
		if errors.Is(err, fs.ErrNotExist) {
			missing++
			gone = !place.records
			continue
		}
		if err != nil {
			return nil, err
		}
		t, err := walk(ctx, d, maxFiles)
		if err = errors.Join(err, d.Close()); err != nil {
			return nil, err
		}
		for _, f := range t.files {
			if place.records {
				if !isRecord(f.path) {
					continue
				}
				f.path = path.Join(runs.Records, f.path)
			}
			all.files = append(all.files, f)
		}
		if !place.records {
			all.omitted, all.shape = t.omitted, t.shape
		}
	}
	if missing == 2 {
		return nil, fs.ErrNotExist
	}
	all.partly = gone
	sortFound(all.files)
	return all, nil
}

// openOwn opens a file of a local run at its original location.
func (rf *runFiles) openOwn(run runs.Ref, name string) (*runs.Reader, error) {
	dir, below, file := rf.runsDir, dirOf(run), name
	if record, ok := strings.CutPrefix(name, runs.Records+"/"); ok {
		if !isRecord(record) {
			return nil, fmt.Errorf("open %s: %w", name, fs.ErrNotExist)
		}
		dir, below, file = rf.records(run.Token.String()), "", record
	}
	d, err := openDir(dir, below)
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
	return &runs.Reader{File: fileOf(name, id), Version: id.version(), Content: section{io.NewSectionReader(f, 0, id.size), f}}, nil
}

// section is an open file, limited to the size that it had when it was opened.
type section struct {
	*io.SectionReader
	file *os.File
}

// Close implements io.Closer.
func (s section) Close() error { return s.file.Close() }
