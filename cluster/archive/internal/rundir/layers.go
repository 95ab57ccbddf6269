package rundir

import (
	"errors"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
)

// layers makes what a job has written into its datasets appear in the run directory, where the
// worker will move it. Those files are thus listed, counted and copied while the job runs, and also
// if they are never moved.
type layers struct {
	parts map[string]places.Part // those with changes, by their paths in the run
	// entries holds the names that lead to the parts, by directory.
	entries map[string]map[string]bool
}

func readLayers(state string) layers {
	l := layers{parts: map[string]places.Part{}, entries: map[string]map[string]bool{}}
	record, _ := places.Read(state)
	for _, place := range record.Places {
		if place.Kind != places.Dataset {
			continue
		}
		for _, part := range place.Parts(state) {
			if len(localdata.Entries(part.Upper)) > 0 {
				l.add(path.Join(place.Kept, part.Path), part)
			}
		}
	}
	return l
}

func (l layers) add(name string, part places.Part) {
	l.parts[name] = part
	for ; name != "."; name = path.Dir(name) {
		dir := path.Dir(name)
		if l.entries[dir] == nil {
			l.entries[dir] = map[string]bool{}
		}
		l.entries[dir][path.Base(name)] = true
	}
}

// layerEntries returns the names in a directory that lead to layers. It may not exist on disk.
func (d *Dir) layerEntries(dir string) []string {
	if d.ours || (dir != "." && !runs.InDataset(dir)) {
		return nil
	}
	return slices.Collect(maps.Keys(d.layers().entries[runs.UnescapePath(dir)]))
}

// inLayer is inParent for a clean path on disk that may be in a layer.
func (d *Dir) inLayer(name string, do func(dir int, base string) error) error {
	for at := name; at != "."; at = path.Dir(at) {
		part, found := d.layers().parts[at]
		if !found || !fsutil.Lexists(part.Upper) { // it has been moved meanwhile
			continue
		}
		below := name[len(at):]
		if change := part.Examine("." + below); !change.Written || change.Copied {
			return fs.ErrNotExist
		}
		dir, err := openAt(unix.AT_FDCWD, filepath.Dir(part.Upper), unix.O_PATH|unix.O_DIRECTORY)
		if err != nil {
			return err
		}
		return errors.Join(inParentBelow(dir, places.Upper+below, do), unix.Close(dir))
	}
	return inParentBelow(d.fd, name, do)
}

// IsDatasetCache reports whether an entry of an ended run moves from its directory to the store.
func IsDatasetCache(e store.Entry) bool {
	return runs.InDataset(e.Path) && localdata.IsVolatile(e.Path) && e.Content.Size > 0
}
