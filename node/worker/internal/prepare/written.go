package prepare

import (
	"io/fs"
	"os"
	"path"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// Written says what an attempt has written to its directory.
type Written int

// The values of Written, in ascending order.
const (
	WroteNothing Written = iota
	WroteFiles           // such as logs and configs
	WroteState           // something from which a training could continue
)

// clockTick is the resolution of file modification times.
const clockTick = 10 * time.Millisecond

// WrittenSince reports what was written to the directory of an ended attempt after start. Restored
// files have their original modification times.
func (p *Preparer) WrittenSince(experiment uint64, attempt int, start time.Time) Written {
	root, err := os.OpenRoot(p.Dirs.RunDir(experiment, attempt) + layout.OnlyDir)
	if err != nil {
		return WroteNothing
	}
	defer root.Close()
	wrote := WroteNothing
	// Unreadable entries are skipped, so the walk cannot fail.
	_ = fs.WalkDir(layout.AnyNames{Root: root}, ".", func(name string, d fs.DirEntry, err error) error {
		own := strings.HasPrefix(name, layout.OwnPrefix) || name == layout.ResumeDir || name == metrics.SystemFile
		switch {
		case err != nil:
			return nil //nolint:nilerr // see above
		case d.IsDir() && (own || path.Base(name) == "__pycache__"):
			return fs.SkipDir
		case own || !d.Type().IsRegular():
			return nil
		}
		if info, err := d.Info(); err == nil && info.ModTime().After(start.Add(-clockTick)) {
			wrote = WroteFiles
			if saves.MayHoldProgress(name) {
				wrote = WroteState
				return fs.SkipAll
			}
		}
		return nil
	})
	return wrote
}
