package outputs

import (
	"bytes"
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

// carried is the content of runs.LayersFile, by places.Place.Name. The job can forge it.
type carried map[string]datasetChanges

type datasetChanges struct {
	Kept string `json:"kept"`
	// Removed holds the deleted paths, as results of runs.EscapePath.
	Removed map[string]bool `json:"removed,omitempty"`
	// Renamed is set if some of them may have new names that are not kept. The deletions must then
	// not be repeated.
	Renamed bool `json:"renamed,omitempty"`
}

// covers reports whether a path is at or below a deleted one.
func (c datasetChanges) covers(name string) bool {
	for ; len(name) > 0 && name != "." && name != "/"; name = path.Dir(name) {
		if c.Removed[runs.EscapePath(name)] {
			return true
		}
	}
	return false
}

// maxCarried limits the size of runs.LayersFile. It suffices for millions of deletions.
const maxCarried = 256 << 20

func readLayersFile(runDir string) []byte {
	data, _ := fsutil.ReadHead(filepath.Join(runDir, runs.LayersFile), unix.O_NOFOLLOW, maxCarried) // most runs have none
	return data
}

func readCarried(runDir string) (c carried) {
	if json.Unmarshal(readLayersFile(runDir), &c) != nil || c == nil {
		return carried{}
	}
	return c
}

func (c carried) write(runDir string) error {
	data, err := json.Marshal(c)
	if err != nil || len(c) == 0 || bytes.Equal(data, readLayersFile(runDir)) {
		return err
	}
	staged := filepath.Join(workdir.State(runDir), runs.LayersFile)
	if err := os.WriteFile(staged, data, 0o644); err != nil {
		return fmt.Errorf("record the changes to datasets: %w", err)
	}
	return os.Rename(staged, filepath.Join(runDir, runs.LayersFile))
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
func removeAgain(parts []places.Part, removed map[string]bool) (err error) {
	for name := range removed {
		name = runs.UnescapePath(name)
		if (datasetChanges{Removed: removed}).covers(path.Dir(name)) {
			continue
		}
		for _, part := range slices.Backward(parts) {
			if below, _ := filepath.Rel(part.Path, name); filepath.IsLocal(below) {
				err = cmp.Or(err, inParent(part.Upper, below, hide))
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

// NoteDeletions brings runs.LayersFile of a running attempt up to date, in case its machine dies.
func NoteDeletions(runDir string, record places.Record) error {
	all := readCarried(runDir)
	for _, p := range record.Places {
		if p.Kind == places.Dataset && p.Layer != "" {
			entries, _ := list(p.Parts(workdir.State(runDir)), false) // the job may be changing them
			changes := all.update(p, entries)
			// The archive leaves out copies, and one may be a file under its new name.
			isCopy := func(e entry) bool { return e.Copied }
			changes.Renamed = changes.Renamed || (len(changes.Removed) > 0 && slices.ContainsFunc(entries, isCopy))
			all[p.Name] = changes
		}
	}
	return all.write(runDir)
}

// update adds the deletions among the entries of a dataset's layer.
func (c carried) update(p places.Place, entries []entry) datasetChanges {
	changes := datasetChanges{Kept: p.Kept, Removed: map[string]bool{}}
	maps.Copy(changes.Removed, c[p.Name].Removed)
	for _, e := range entries {
		if e.Removes {
			changes.Removed[runs.EscapePath(e.name())] = true
		}
		changes.Renamed = changes.Renamed || e.Renamed
	}
	c[p.Name] = changes
	return changes
}
