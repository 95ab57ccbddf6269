package restore

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
)

// createShape makes the directories and links of a shape. Links come after all files and
// directories, so that nothing is written through one. A restored file takes precedence over both.
func createShape(root *os.Root, s snapshot.Shape) error {
	taken := func(err error) bool { return errors.Is(err, fs.ErrExist) || errors.Is(err, unix.ENOTDIR) }
	for name := range s.Dirs {
		if err := root.MkdirAll(runs.UnescapePath(name), 0o755); taken(err) {
			delete(s.Dirs, name)
		} else if err != nil {
			return err
		}
	}
	for name, target := range s.Links {
		if _, known := s.Dirs[path.Dir(name)]; !known && strings.Contains(name, "/") {
			continue
		}
		if err := root.Symlink(runs.UnescapePath(target), runs.UnescapePath(name)); err != nil && !taken(err) {
			return err
		}
	}
	for name, d := range s.Dirs {
		name := runs.UnescapePath(name)
		modified := time.Unix(0, d.Modified)
		// The owner must be able to move and delete the copy.
		if err := errors.Join(root.Chmod(name, d.Mode.Perm()|0o700), root.Chtimes(name, modified, modified)); err != nil {
			return err
		}
	}
	return nil
}

// addLayers adds to runs.LayersFile the layers that it lacks.
func addLayers(root *os.Root, layers runs.Layers) error {
	if len(layers) == 0 {
		return nil
	}
	restored, _ := fsutil.ReadHead(filepath.Join(root.Name(), runs.LayersFile), unix.O_NOFOLLOW, runs.MaxLayers) // it may be absent
	all := maps.Clone(layers)
	maps.Copy(all, runs.ParseLayers(restored))
	data, err := json.Marshal(all)
	if err != nil {
		return err
	}
	return errors.Join(root.RemoveAll(runs.LayersFile), root.WriteFile(runs.LayersFile, data, 0o644))
}
