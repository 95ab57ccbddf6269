package finddata

import (
	"cmp"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/spec"
)

// This file divides what a run reads into datasets, data that follows it, and data that restricts it.

const (
	// maxListed is how many entries of one directory are listed. Beyond that, the directory itself is.
	maxListed = 8
	// maxDirectories is the maximum length of Result.Directories, and of the Only of each.
	maxDirectories = 100
)

// directory is a local path that a run may read. It may also be a file.
type directory struct {
	// reached is the run's path for it.
	reached, local string
	// below are the paths in it that the run reads, where "" is all of it, and written those that it
	// only writes.
	below, written []string
	// isData is set if its entries are separate datasets, as in data/.
	isData bool
	// mayBeEmpty is set if it follows even without content, because runs fill it.
	mayBeEmpty bool
	// optional is set if it is probably not data, unless it is registered.
	optional bool
}

// visit records the datasets and the other data in a directory.
func (f *finder) visit(d directory) {
	if f.Code != nil && f.Code.IsFarAbove(d.local) { // a relative dataset must lie in the run directory
		d.reached = ship.OnMachines(d.local)
	}
	for _, found := range f.unprovided(d) {
		local := found.Path
		found.Path = ship.OnMachines(local)
		if f.Code != nil && !filepath.IsAbs(d.reached) {
			found.Path, _ = f.Code.Reach(local)
		}
		switch {
		case d.optional:
		case f.canFollow(local):
			f.Directories = append(f.Directories, found)
		default:
			f.LocalData = append(f.LocalData, found.Path)
		}
	}
}

// canFollow reports whether other machines can get a copy of a path. File servers are used in place,
// and so is a dataset that cannot stand for its directory.
func (f *finder) canFollow(local string) bool {
	if !f.OnMachine || localdata.Shared(local) {
		return false
	}
	dataset, _ := f.datasetOf(local)
	return dataset == nil
}

// unprovided adds the datasets in a directory, and returns its other data by local paths.
func (f *finder) unprovided(d directory) []fsm.Directory {
	other := spec.Overlapping(f.inputs, d.reached)
	inPlace := slices.ContainsFunc(f.Spec.LocalData, func(dir string) bool { return subpath.Within(ship.OnMachines(d.local), dir) })
	if inPlace || (other != nil && subpath.Within(d.reached, other.Path)) {
		return nil
	}
	target, isShipped := f.shipped[d.local]
	partly := isShipped && target == ""
	if info, err := os.Stat(d.local); err == nil && !info.IsDir() {
		if !info.Mode().IsRegular() || (partly && !filepath.IsAbs(d.reached)) {
			return nil
		}
		return []fsm.Directory{{Path: d.local, File: true}}
	}
	if len(d.below) > 0 && other == nil && f.provideAt(d) {
		return nil
	}
	dataset, _ := f.datasetOf(d.local)
	follows := f.canFollow(d.local)
	whole := slices.Contains(d.below, "")
	hasDataset := other != nil || (dataset == nil && f.leadsToDataset(d.local))
	hasLocalData := slices.ContainsFunc(f.Spec.LocalData, func(dir string) bool { return subpath.Within(dir, ship.OnMachines(d.local)) })
	_, isLinked := f.reach(d.local)
	isOwn := !isLinked && f.isOwn(d.local)
	restrictsByEntry := !follows && d.isData && !whole
	isMixed := isOwn || (hasDataset && !partly)
	followsByEntry := follows && hasLocalData
	switch {
	case follows && isMixed && !hasLocalData:
		return f.around(d, isOwn)
	case hasDataset || partly || restrictsByEntry || followsByEntry:
		return f.unprovidedEntries(d, hasDataset || hasLocalData)
	case follows && (d.mayBeEmpty || localdata.Holds(d.local)):
		return f.withTargets(fsm.Directory{Path: d.local, Only: d.only()})
	case len(d.below) > 0 && localdata.Holds(d.local):
		return []fsm.Directory{{Path: d.local}}
	}
	return nil
}

// provideAt adds the dataset that stands for a directory, if there is one.
func (f *finder) provideAt(d directory) bool {
	for _, name := range spellings(d.local) { // the user has put a dataset where the path leads
		if in := spec.Overlapping(f.Spec.Inputs, name); in != nil && subpath.Within(name, in.Path) {
			i := slices.IndexFunc(f.registered, func(x Dataset) bool { return x.Name == in.Dataset.Name && cmp.Or(in.Dataset.Owner, x.Owner) == x.Owner })
			if i >= 0 && f.provide(&f.registered[i], strings.TrimPrefix(in.Sub+name[len(in.Path):], "/"), d.reached) {
				return true
			}
		}
	}
	dataset, sub := f.datasetOf(d.local)
	return dataset != nil && f.standsFor(dataset, d.local) && f.provide(dataset, sub, d.reached)
}

// only returns the entries to which a copy of d can be limited, or nil.
func (d directory) only() (entries []string) {
	if !d.isData || slices.Contains(d.below, "") {
		return nil
	}
	for _, name := range slices.Concat(d.below, d.written) {
		first, _, _ := strings.Cut(name, "/")
		entries = append(entries, first)
	}
	return entries
}

// around adds the datasets in a directory that has some or is partly shipped, and returns the rest of
// it. That must follow as a whole, or a cache beside the datasets would stay on one machine.
func (f *finder) around(d directory, isOwn bool) []fsm.Directory {
	rest := f.unprovidedEntries(d, true)
	isInPlace := func(x fsm.Directory) bool { dataset, _ := f.datasetOf(x.Path); return dataset != nil }
	isOtherData := func(name string) bool {
		in := spec.Overlapping(f.inputs, path.Join(d.reached, name))
		return in == nil || !subpath.Within(path.Join(d.reached, name), in.Path)
	}
	mayGetMore := slices.ContainsFunc(slices.Concat(d.below, d.written), isOtherData) && (d.mayBeEmpty || exists(d.local, ""))
	// A run's own directory needs no copy while it has nothing else, unless a predecessor fills it.
	mayBeFilled := mayGetMore && (!isOwn || f.Waits)
	needsCopy := len(rest) > 0 || mayBeFilled
	if !needsCopy || slices.ContainsFunc(rest, isInPlace) {
		return rest
	}
	found := fsm.Directory{Path: d.local, Only: d.only()}
	if len(f.requestedBelow(d)) > 0 {
		found.Only = slices.Collect(maps.Keys(f.entriesOf(d)))
	}
	for _, e := range localdata.Entries(d.local) {
		if e.Type().IsRegular() && f.isArchive(d, e.Name()) {
			found.Except = append(found.Except, e.Name())
		}
	}
	// The run has a shipped link to these.
	dir, _ := f.reach(d.local)
	rest = slices.DeleteFunc(rest, func(x fsm.Directory) bool { at, _ := f.reach(x.Path); return subpath.Within(at, dir) })
	return append(f.withTargets(found), rest...)
}

// reach is ship.Snapshot.Reach, also without code.
func (f *finder) reach(local string) (string, bool) {
	if f.Code == nil {
		return local, true
	}
	return f.Code.Reach(local)
}

// isArchive reports whether an entry that the program does not name is the archive that a dataset
// beside it came from.
func (f *finder) isArchive(d directory, name string) bool {
	stem, ext, _ := strings.Cut(name, ".")
	return slices.Contains([]string{"zip", "tar", "tgz", "tar.gz"}, ext) && spec.Overlapping(f.inputs, path.Join(d.reached, stem)) != nil &&
		len(references(f.allSources(), name)) == 0
}

// withTargets returns a directory with the targets of its entries that link to other directories,
// since lists of absolute paths may name those. A copy has the content of all other links.
func (f *finder) withTargets(d fsm.Directory) []fsm.Directory {
	var targets []fsm.Directory
	for _, e := range localdata.Entries(d.Path) {
		name := filepath.Join(d.Path, e.Name())
		if e.Type() != os.ModeSymlink || (len(d.Only) > 0 && !slices.Contains(d.Only, e.Name())) {
			continue
		}
		target := ship.Resolve(name)
		dataset, _ := f.datasetOf(name)
		isOutside := !subpath.Within(d.Path, target) && !subpath.Within(target, ship.Resolve(d.Path))
		switch {
		case f.shipped[name] != "":
			d.Except = append(d.Except, e.Name())
		case dataset != nil || !isOutside || localdata.IsSoftware(target) || !localdata.Holds(target):
		case localdata.Shared(target):
			targets = append(targets, fsm.Directory{Path: target})
		case !isFile(target) && len(d.Links) < maxListed && !f.leadsToDataset(target):
			targets = append(targets, fsm.Directory{Path: target})
			if d.Links == nil {
				d.Links = map[string]string{}
			}
			d.Links[e.Name()] = target
		}
	}
	return append(targets, d)
}

// standsFor reports whether a dataset may replace a local directory in it. It must not divert the
// command's output or hide newer code, and another user's version must not hide any change.
func (f *finder) standsFor(d *Dataset, local string) bool {
	for name := range f.shipped {
		if !subpath.Within(filepath.ToSlash(name), filepath.ToSlash(local)) {
			continue
		}
		if info, err := os.Lstat(name); err == nil && info.Mode().IsRegular() && info.ModTime().After(d.Versions[0].CreatedAt) {
			return false
		}
	}
	return !f.written[d.Ref] && (d.own() || (d.Problem == "" && d.Modified() == ""))
}

// leadsToDataset reports whether a dataset is below a directory, or linked from it.
func (f *finder) leadsToDataset(local string) bool {
	return len(f.registeredBelow(local)) > 0 || (len(f.registered) > 0 && slices.ContainsFunc(localdata.Entries(local), func(e os.DirEntry) bool {
		if e.Type() != os.ModeSymlink {
			return false
		}
		d, _ := f.datasetOf(filepath.Join(local, e.Name()))
		return d != nil
	}))
}

// entriesOf returns the paths that a run reads in each entry of a directory. An entry that it only
// writes has none.
func (f *finder) entriesOf(d directory) map[string][]string {
	below := map[string][]string{}
	for _, name := range d.written {
		first, _, _ := strings.Cut(name, "/")
		below[first] = nil
	}
	for _, name := range d.below {
		if first, rest, _ := strings.Cut(name, "/"); first != "" {
			below[first] = append(below[first], rest)
		}
	}
	if !slices.Contains(d.below, "") {
		return below
	}
	names := f.requestedBelow(d) // that ends the guessing
	if len(names) == 0 {
		names = f.registeredBelow(d.local)
		for _, e := range localdata.Entries(d.local) {
			names = append(names, e.Name())
		}
	}
	for _, name := range slices.DeleteFunc(names, localdata.IsPlaceholder) {
		below[name] = []string{""}
	}
	return below
}

// unprovidedEntries is unprovided for the entries of a directory. isMixed means that the directory
// cannot follow as a whole.
func (f *finder) unprovidedEntries(d directory, isMixed bool) []fsm.Directory {
	if slices.Contains(d.below, "") && len(f.requestedBelow(d)) == 0 {
		defer f.noteUndecided(len(f.Datasets))
	}
	below := f.entriesOf(d)
	var all []fsm.Directory
	for _, name := range slices.Sorted(maps.Keys(below)) {
		entry := directory{reached: path.Join(d.reached, name), local: filepath.Join(d.local, name), below: below[name]}
		// A missing entry is not created, since programs test for it before they prepare it.
		if d.mayBeEmpty && exists(d.local, name) {
			_, entry.mayBeEmpty = f.Code.Reach(entry.local)
		}
		all = append(all, f.unprovided(entry)...)
	}
	all = slices.DeleteFunc(all, func(x fsm.Directory) bool { return x.File && f.isArchive(d, filepath.Base(x.Path)) })
	follows := f.canFollow(d.local)
	if len(all) <= maxListed || (follows && isMixed) {
		return all
	}
	if follows {
		return f.withTargets(fsm.Directory{Path: d.local, Only: d.only()})
	}
	return []fsm.Directory{{Path: d.local}}
}
