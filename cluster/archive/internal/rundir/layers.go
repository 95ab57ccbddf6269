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
	parts map[string]part // those with changes, by their paths in the run
	// entries holds the names that lead to the parts, by directory.
	entries map[string]map[string]bool
	// seen has what is known of each layer, by places.Place.Name.
	seen map[string]*seenLayer
}

type part struct {
	places.Part
	layer *seenLayer
}

// seenLayer collects the changes that are no files, as a walk passes them.
type seenLayer struct {
	runs.Layer
	hasCopies bool
}

func (l *seenLayer) note(name string, change places.Change) {
	isFull := len(l.Removed) >= maxFiles // a snapshot must fit into one message
	if change.Removes && !isFull {
		l.Removed[runs.EscapePath(name)] = true
	}
	l.Unsafe = l.Unsafe || change.Renamed || isFull
	l.hasCopies = l.hasCopies || change.Copied
}

// describeLayers returns the value of snapshot.Shape.Layers, after a walk of the whole directory.
func (d *Dir) describeLayers() runs.Layers {
	all := runs.Layers{}
	for name, seen := range d.layers().seen {
		layer := seen.Layer
		// Snapshots leave out copies, and one may be a deleted file under its new name.
		layer.Unsafe = layer.Unsafe || (seen.hasCopies && len(layer.Removed) > 0)
		all[name] = layer
	}
	return all
}

func readLayers(state string) layers {
	l := layers{parts: map[string]part{}, entries: map[string]map[string]bool{}, seen: map[string]*seenLayer{}}
	record, _ := places.Read(state)
	for _, place := range record.Places {
		if place.Kind != places.Dataset || place.Layer == "" {
			continue
		}
		seen := &seenLayer{Kept: place.Kept, Removed: map[string]bool{}}
		l.seen[place.Name] = seen
		for _, p := range place.Parts(state) {
			if len(localdata.Entries(p.Upper)) > 0 {
				l.add(path.Join(place.Kept, p.Path), part{p, seen})
			}
		}
	}
	return l
}

func (l layers) add(name string, p part) {
	l.parts[name] = p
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
		change := part.Examine("." + below)
		if below != "" {
			part.layer.note(path.Join(part.Path, below), change)
		}
		if !change.Written || change.Copied {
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
