package datasets

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// The functions in this file create the mount points and links of datasets with relative paths.
// They run with the permissions of the job's account.

// viewsDir, in an account's directory for downloads, holds directories that combine datasets with
// other files. Runs with the same code share them, and what they add.
const viewsDir = ".views"

// point is a dataset and its path below some directory.
type point struct {
	*dataset
	below string
}

// byEntry groups points by the first element of their path, which it removes.
func byEntry(points []point) map[string][]point {
	groups := map[string][]point{}
	for _, pt := range points {
		name, rest, _ := strings.Cut(pt.below, "/")
		groups[name] = append(groups[name], point{pt.dataset, rest})
	}
	return groups
}

// placeRelative provides datasets whose paths are relative to the job's working directory.
func (v *provision) placeRelative(all []*dataset) error {
	start, err := filepath.Rel(v.o.Place.Real, v.o.Job.Dir)
	if err != nil {
		return err
	}
	var points []point
	for _, d := range all {
		below := path.Join(start, d.Path)
		if !filepath.IsLocal(below) || subpath.Within(start, below) || below == "." {
			return message.Err("input.outside_run", "path", d.Path)
		}
		points = append(points, point{d, below})
	}
	run := layout.RealPath(v.o.Place.Real)
	if err := v.placeIn(run, run, points); err != nil {
		return fmt.Errorf("provide the datasets: %w", err)
	}
	return nil
}

// placeIn places datasets below dir, a real directory in the run directory run.
func (v *provision) placeIn(run, dir string, points []point) error {
	groups := byEntry(points)
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		at := filepath.Join(dir, name)
		group := groups[name]
		var err error
		switch real := layout.RealPath(at); {
		case group[0].below == "":
			// This is the run's own copy of the code, which the dataset replaces.
			if info, lerr := os.Lstat(at); lerr == nil && (!info.IsDir() || !group[0].mounted()) {
				err = os.RemoveAll(at)
			}
			if err == nil {
				err = v.attach(group[0].dataset, at, v.o.Place.Visible+at[len(run):])
			}
		case subpath.Within(real, run):
			if err = os.MkdirAll(real, 0o755); err == nil {
				err = v.placeIn(run, real, group)
			}
		default:
			err = v.placeBehind(at, real, group)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// mounted reports whether a dataset is mounted at its relative path. A subdirectory is linked to
// the anchor, and so is an original without a layer, so that links out of them still resolve.
func (d *dataset) mounted() bool {
	return d.noMount == nil && d.Sub == "" && (d.layer != nil || !d.lease.Original)
}

// attach makes at a mount point or a link. The job sees it at visible.
func (v *provision) attach(d *dataset, at, visible string) error {
	if !d.mounted() {
		return unlessExists(os.Symlink(d.linkTarget(), at))
	}
	v.Mounts = append(v.Mounts, d.mounts(d.source, visible)...)
	return unlessExists(os.Mkdir(at, 0o755))
}

// placeBehind places datasets below a link to dir. The submitter's directory gets their mount points,
// so that all else that the run writes there lies where she sees it. Any other directory is not
// written to: unless it has room for them, the link is pointed at a view of it.
func (v *provision) placeBehind(link, dir string, points []point) error {
	to, _ := os.Readlink(link) // it leads out of the run
	if !filepath.IsAbs(to) {
		to = dir
	}
	isSubmitters := v.o.Spec.Terminal.Overlaps(to) || slices.ContainsFunc(v.o.Spec.OwnData(), func(own fsm.OwnData) bool { return own.Path == to })
	there := func(pt point) string { return v.seenAt(filepath.Join(to, pt.below)) }
	present := func(pt point) bool { return pt.isAt(there(pt)) }
	lacksRoom := func(pt point) bool {
		_, isInCopy := v.inCopy(there(pt))
		isClosed := v.o.InContainer() && closedToRuntime(there(pt)) != nil
		switch {
		case present(pt), isInCopy:
			return false
		case isClosed:
			return true
		case isSubmitters && pt.noMount == nil:
			return os.MkdirAll(there(pt), 0o755) != nil
		}
		return !pt.mounted() || !fsutil.IsDir(there(pt))
	}
	if !slices.ContainsFunc(points, lacksRoom) {
		for _, pt := range points {
			if !present(pt) {
				v.mount(pt.dataset, there(pt))
			}
		}
		return nil
	}
	key := []string{v.o.Spec.Code, dir}
	if isSubmitters { // she could not delete a cache there
		key = append(key, strconv.FormatUint(v.o.Experiment.ID, 10))
	}
	for _, pt := range points {
		key = append(key, pt.below)
		if !pt.mounted() {
			key = append(key, pt.linkTarget())
		}
	}
	view := viewPath(v.h.Node, v.o.Job.Account, filepath.Base(link), key)
	v.Declare(places.Machine, view)
	if err := v.fillView(view, dir, points); err != nil {
		return err
	}
	return errors.Join(os.Remove(link), os.Symlink(view, link))
}

// viewPath returns the path of the view that key identifies.
func viewPath(n *hook.Node, user *account.Account, name string, key []string) string {
	sum := sha256.Sum256([]byte(strings.Join(key, "\x00")))
	return filepath.Join(n.Dirs.CacheFor(user), viewsDir, message.Clip(name, 40)+"-"+hex.EncodeToString(sum[:8]))
}

// fillView makes view show the datasets, and the other entries of dir as links.
func (v *provision) fillView(view, dir string, points []point) error {
	if err := os.MkdirAll(view, 0o755); err != nil {
		return err
	}
	groups := byEntry(points)
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		at := filepath.Join(view, name)
		group := groups[name]
		var err error
		if group[0].below == "" {
			err = v.attach(group[0].dataset, at, at)
		} else {
			err = v.fillView(at, filepath.Join(dir, name), group)
		}
		if err != nil {
			return err
		}
	}
	return linkEntries(view, dir, namesIn(dir))
}

// namesIn returns the entries of a directory, which may be missing.
func namesIn(dir string) (names []string) {
	entries, _ := os.ReadDir(dir) // the job could not read it either
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// linkEntries adds links to those of names, the entries of dir, that view lacks, and removes the
// links to entries that are gone.
func linkEntries(view, dir string, names []string) error {
	missing := map[string]bool{}
	for _, name := range names {
		missing[name] = name != viewsDir
	}
	have, err := os.ReadDir(view)
	if err != nil {
		return err
	}
	for _, e := range have {
		at := filepath.Join(view, e.Name())
		if !missing[e.Name()] && e.Type() == fs.ModeSymlink {
			if to, _ := os.Readlink(at); to == filepath.Join(dir, e.Name()) {
				_ = os.Remove(at) // another run may have been faster
			}
		}
		delete(missing, e.Name())
	}
	for name, wanted := range missing {
		if wanted {
			err = errors.Join(err, unlessExists(os.Symlink(filepath.Join(dir, name), filepath.Join(view, name))))
		}
	}
	return err
}

func unlessExists(err error) error {
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}
