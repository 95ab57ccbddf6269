package metrics

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/internal/mlflow"
)

// Files provides the files of one run, wherever they are stored.
type Files interface {
	// Find returns the files that may contain metrics.
	Find(ctx context.Context) ([]runs.File, error)
	// Open opens one of those files, or runs.Output. It does not follow symlinks or block on pipes.
	Open(ctx context.Context, path string) (*runs.Reader, error)
}

// Dir provides the files of a local directory.
type Dir string

// Limits of a directory search.
const (
	maxEntries = 200_000 // entries examined
	maxDirs    = 8       // directory depth
)

// Find implements Files. It does not follow symlinks.
func (d Dir) Find(context.Context) (found []runs.File, err error) {
	root, err := os.OpenRoot(string(d))
	if err != nil {
		return nil, fmt.Errorf("find metrics: %w", err)
	}
	defer root.Close()
	seen := 0
	top := ""
	tops := []string{"."}
	visit := func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			if name == "." {
				return err
			}
			return fs.SkipDir // removed or unreadable
		}
		seen++
		if seen > maxEntries {
			return fs.SkipAll
		}
		if e.IsDir() {
			isSkipped := formats.Skipped(e.Name()) || formats.OwnedByWandb(name) || strings.Count(name, "/") >= maxDirs
			if name != top && !mlflow.InMetrics(name+"/") && isSkipped {
				return fs.SkipDir
			}
			if name != top && e.Name() == formats.CheckpointDir {
				tops = append(tops, name)
				return fs.SkipDir
			}
			return nil
		}
		if e.Type().IsRegular() && formats.Holds(name) {
			if info, err := e.Info(); err == nil {
				found = append(found, runs.File{Path: name, Size: info.Size(), Modified: info.ModTime()})
			}
		}
		return nil
	}
	// Checkpoint directories are searched last, so that large checkpoints do not use up the limit.
	for i := 0; i < len(tops) && err == nil; i++ {
		top = tops[i]
		err = fs.WalkDir(root.FS(), top, visit)
	}
	if err != nil {
		return nil, fmt.Errorf("find metrics: %w", err)
	}
	return found, nil
}

// Open implements Files.
func (d Dir) Open(_ context.Context, name string) (*runs.Reader, error) {
	root, err := os.OpenRoot(string(d))
	if err != nil {
		return nil, fmt.Errorf("read metrics: %w", err)
	}
	defer root.Close()
	f, err := root.OpenFile(name, os.O_RDONLY|openPlain, 0)
	if err != nil {
		return nil, fmt.Errorf("read metrics: %w", err)
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = runs.ErrNotRegular
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("read metrics: %s: %w", name, err), f.Close())
	}
	return &runs.Reader{
		Path: name, Size: info.Size(), Modified: info.ModTime(), Version: fmt.Sprintf("%x.", inode(info)),
		Content: struct {
			*io.SectionReader
			io.Closer
		}{io.NewSectionReader(f, 0, info.Size()), f},
	}, nil
}
