package metrics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/internal/mlflow"
)

// NoEnd is the end of a range that grows with its file.
const NoEnd = math.MaxInt64

// Section is a part of a file.
type Section struct {
	File     string
	From, To int64 // bytes
	// Skip and Limit select among the points in those bytes of a metrics file. 0 is no limit.
	Skip, Limit int64
}

// Selection restricts a Run to what one training has written. The zero value selects everything.
type Selection struct {
	// Output takes the place of the attempt's output, unless both it and Files are zero.
	Output Section
	// FollowsTraining reads Output as what follows the last epoch, where scores need not name a
	// split.
	FollowsTraining bool
	// Files holds the metrics files by path, or is nil for all of them. Only then does the Run list
	// the attempt's files itself; otherwise Found must.
	Files map[string]Section
	Found []runs.File
	// Stores adds the MLflow stores to Files. Tracked selects one of their runs by its ID.
	Stores  bool
	Tracked string
	// Since and Until are when the training ran, in Unix seconds. 0 is no bound.
	Since, Until float64
}

func (s *Selection) isPartial() bool { return s.Files != nil }

// Covers reports whether the training ran at a time.
func (s *Selection) Covers(at float64) bool { return at >= s.Since && (s.Until == 0 || at <= s.Until) }

// Select sets what the next Update reads.
func (r *Run) Select(s Selection) {
	r.updating.Lock()
	defer r.updating.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.selection = s
}

// Selected returns the current selection, with the files that the last Update has found.
func (r *Run) Selected() Selection {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.selection
}

// find lists the selected files, and forgets the others.
func (r *Run) find(ctx context.Context) (found []runs.File, err error) {
	if !r.selection.isPartial() {
		found, err = r.files.Find(ctx)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.selection.Found = found
		return found, err
	}
	for name, s := range r.sources {
		_, isSelected := r.selection.Files[name]
		if name == outputFile {
			isSelected = r.selection.Output.File != ""
		}
		if !isSelected && (s.mlflow == nil || !r.selection.Stores) {
			err = errors.Join(err, r.drop(s, false))
		}
	}
	for _, f := range r.selection.Found {
		_, has := r.selection.Files[f.Path]
		if mlflow.Owner(f.Path) != "" {
			has = r.selection.Stores
		}
		if has {
			found = append(found, f)
		}
	}
	return found, err
}

// OpenOutput opens the selected output.
func (r *Run) OpenOutput(ctx context.Context) (*runs.Reader, error) { return r.open(ctx, outputFile) }

// open opens the selected part of a source. A metrics file keeps its beginning, for the header.
func (r *Run) open(ctx context.Context, name string) (*runs.Reader, error) {
	selected := r.Selected()
	s := selected.Output
	switch {
	case name != outputFile && !selected.isPartial():
		return r.files.Open(ctx, name)
	case name != outputFile:
		s = selected.Files[name]
	case s.File == "" && selected.isPartial():
		return nil, fs.ErrNotExist
	case s.File == "":
		return r.files.Open(ctx, runs.Output)
	}
	f, err := r.files.Open(ctx, s.File)
	if err != nil {
		return nil, err
	}
	part := &runs.Reader{File: f.File, Version: fmt.Sprintf("%x %d %d %d %s", s.File, s.From, s.Skip, s.Limit, f.Version)}
	if name != outputFile {
		s.From = 0
	}
	part.Size = max(0, min(s.To, f.Size)-s.From)
	if s.To <= f.Size && selected.Until > 0 { // later trainings do not change this part
		part.Modified = Time(min(selected.Until, Seconds(f.Modified)))
	}
	part.Content = struct {
		*io.SectionReader
		io.Closer
	}{io.NewSectionReader(f, s.From, part.Size), f}
	return part, nil
}

// Time is the inverse of Seconds.
func Time(seconds float64) time.Time { return time.UnixMicro(int64(math.Round(seconds * 1e6))) }

// selectedMarks returns the marks of the selected output. stamped is false if they are too few to
// give each value a time, because the output has gone to a file.
func (r *Run) selectedMarks(ctx context.Context, f *runs.Reader, from int64) (marks []mark, stamped bool) {
	output := cmp.Or(r.selection.Output, Section{File: runs.Output})
	marks = slices.Clone(r.timeline.marks[output.File])
	if stamped = output.File == runs.Output; stamped {
		marks = r.outputMarks(ctx, mark{output.From + f.Size, Seconds(f.Modified)}, output.From+from)
	}
	for i := range marks {
		marks[i].end -= output.From
	}
	return marks, stamped
}
