package prepare

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/metrics"
)

// maxParsedBytes bounds how much of the existing metrics files is parsed before a run starts.
// Beyond it, their rows are recognized only if the run appends to them.
const maxParsedBytes = 16 << 20

// noteShipped adds the metrics files that came with the code or with --file to the inherited files,
// so that their rows do not count as results if the run writes to them.
func (l *Layout) noteShipped(ctx context.Context, o Request, _ *Result) error {
	dir := l.RunDir(o.Attempt.Experiment, o.Attempt.Number)
	found, err := metrics.Dir(dir).Find(ctx)
	if err != nil {
		return fmt.Errorf("list the shipped metrics files: %w", err)
	}
	var list []runs.Inherited
	left := int64(maxParsedBytes)
	for _, f := range found {
		if !f.Modified.Equal(fsm.CodeTime()) || f.Size == 0 {
			continue
		}
		file := runs.Inherited{Path: f.Path, Size: f.Size, Modified: f.Modified}
		parse := f.Size <= min(left, metrics.MaxRewritten)
		if err := fingerprint(filepath.Join(dir, f.Path), &file, parse); err != nil {
			return fmt.Errorf("read a shipped metrics file: %w", err)
		}
		if parse {
			left -= f.Size
		}
		if !parse || len(file.Series) > 0 {
			list = append(list, file)
		}
	}
	if len(list) == 0 {
		return nil
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return fmt.Errorf("list the shipped metrics files: %w", err)
	}
	defer root.Close()
	inherited := slices.DeleteFunc(readInherited(root), func(f runs.Inherited) bool { return f.Modified.Equal(fsm.CodeTime()) })
	return writeNote(dir, runs.InheritedFile, append(inherited, list...))
}
