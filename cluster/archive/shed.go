package archive

import (
	"context"
	"errors"
	"io/fs"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/saves"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Sheddable reports whether a file is worth removing from a paused attempt. It is removed only if
// the next attempt lists it in runs.InputsFile.
func Sheddable(name string, size int64) bool {
	return size >= largeFile && saves.IsCheckpoint(name) && !saves.IsStream(name) && !strings.HasPrefix(name, runs.Records+"/")
}

// received holds the files that an attempt started with, by path.
type received map[string]runs.Input

// supersedes reports whether a file of the previous attempt may be removed, because this very
// version was handed on.
func (r received) supersedes(name string, size int64, modified time.Time) bool {
	return Sheddable(name, size) && r[name].Unchanged(size, modified)
}

// receivedBy reads the list of the files that a run has inherited.
func (rd *reader) receivedBy(ctx context.Context, run runs.Ref) (received, error) {
	f, err := rd.Open(ctx, run, runs.InputsFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	in, err := runs.ReadInputs(f)
	if err != nil {
		return nil, err
	}
	return in.Files, nil
}

// Shed removes those large checkpoints of an ended run of this machine that the attempt next has
// received, and returns their number. The caller ensures that no attempt will fall back on them.
func (a *Archive) Shed(ctx context.Context, run, next runs.Ref) (removed int, err error) {
	t, err := a.files.findOwn(ctx, run)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	handedOn, err := a.reader.receivedBy(ctx, next)
	if err != nil {
		return 0, err
	}
	dir, err := OpenRunDir(a.files.runsDir, run)
	if err != nil {
		return 0, err
	}
	defer dir.Close()
	for _, f := range t.files {
		if handedOn.supersedes(f.path, f.id.size, f.modified()) {
			err = errors.Join(err, dir.Remove(f.path))
			removed++
		}
	}
	published := Publisher{Records: a.files.records(run.Token.String())}
	return removed, errors.Join(err, published.DropEnded(true, ""))
}
