package outputs

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/lib/workdir"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// The functions in this file carry the changes to datasets from one attempt to the next. The user
// owns the run directory and the content of the layers, so they follow no link out of either.

func readLayers(runDir string) runs.Layers {
	data, _ := fsutil.ReadHead(filepath.Join(runDir, runs.LayersFile), unix.O_NOFOLLOW, runs.MaxLayers) // most runs have none
	return runs.ParseLayers(data)
}

func writeLayers(runDir string, all runs.Layers) error {
	name := filepath.Join(runDir, runs.LayersFile)
	if len(all) == 0 {
		return os.RemoveAll(name)
	}
	data, err := json.Marshal(all)
	if err != nil {
		return err
	}
	staged := filepath.Join(workdir.State(runDir), runs.LayersFile)
	if err := os.WriteFile(staged, data, 0o644); err != nil {
		return fmt.Errorf("record the changes to datasets: %w", err)
	}
	return os.Rename(staged, name)
}

// recordLayer adds a dataset's layer to runs.LayersFile. It keeps the deletions that an interrupted
// cleanup has recorded.
func recordLayer(runDir string, p places.Place, entries []entry) (runs.Layer, error) {
	all := readLayers(runDir)
	layer := runs.Layer{Kept: p.Kept, Removed: map[string]bool{}, Unsafe: all[p.Name].Unsafe}
	maps.Copy(layer.Removed, all[p.Name].Removed)
	for _, e := range entries {
		if e.Removes {
			layer.Removed[runs.EscapePath(e.name())] = true
		}
		layer.Unsafe = layer.Unsafe || e.Renamed
	}
	all[p.Name] = layer
	return layer, writeLayers(runDir, all)
}

// moveIn makes the inherited files of a place the content of its new layer.
func moveIn(runDir string, p places.Place, parts []places.Part) error {
	for _, part := range slices.Backward(parts) {
		// The kernel replaces the empty directory only with another directory.
		err := inParent(runDir, path.Join(p.Kept, part.Path), func(dir int, base string) error {
			return unix.Renameat(dir, base, unix.AT_FDCWD, part.Upper)
		})
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	_ = inParent(runDir, path.Dir(p.Kept), func(dir int, base string) error { // it may have other datasets
		return unix.Unlinkat(dir, base, unix.AT_REMOVEDIR)
	})
	return nil
}

// removeAgain hides the entries of a dataset that earlier attempts have deleted.
func removeAgain(parts []places.Part, layer runs.Layer) (err error) {
	for name := range layer.Removed {
		name = runs.UnescapePath(name)
		if layer.Hides(path.Dir(name)) {
			continue
		}
		for _, part := range slices.Backward(parts) {
			if below, _ := filepath.Rel(part.Path, name); filepath.IsLocal(below) {
				hideErr := inParent(part.Upper, below, hide)
				err = cmp.Or(err, hideErr)
				break
			}
		}
	}
	return err
}

// hide hides what the dataset has at a path of a layer. A file in the layer does so by itself.
func hide(dir int, base string) error {
	fd, err := unix.Openat(dir, base, unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	switch {
	case err == nil:
		return errors.Join(unix.Fsetxattr(fd, places.Attribute("opaque"), []byte("y"), 0), unix.Close(fd))
	case errors.Is(err, fs.ErrNotExist):
		return unix.Mknodat(dir, base, unix.S_IFCHR, 0)
	}
	return nil
}

// inParent calls do with the directory that has a path below top, and with the path's last element.
func inParent(top, name string, do func(dir int, base string) error) error {
	root, err := os.OpenRoot(top + layout.OnlyDir)
	if err != nil {
		return err
	}
	defer root.Close()
	dir, err := root.OpenFile(path.Dir(name), unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer dir.Close()
	return do(int(dir.Fd()), path.Base(name))
}
