package ship

import (
	"context"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/ui/api"
)

// withoutDatasets records the datasets in the tree, and removes their files from a sorted list. A
// dataset is shipped anyway if it has Python code or the start directory, or if with names it.
func (s *Snapshot) withoutDatasets(files, datasets, with []string) []string {
	s.registered = map[string]bool{}
	root := filepath.ToSlash(Resolve(s.dir))
	for _, dir := range slices.Sorted(slices.Values(datasets)) { // outermost first
		name, ok := strings.CutPrefix(dir, root+"/")
		inside := func(file string) bool { return subpath.Within(file, name) }
		if !ok || s.inDataset(name) || inside(s.start) || names(with, name) ||
			slices.ContainsFunc(files, func(file string) bool { return inside(file) && path.Ext(file) == ".py" }) {
			continue
		}
		if parent := filepath.Dir(s.local(name)); filepath.ToSlash(Resolve(parent)) != path.Dir(dir) {
			continue // behind a link
		}
		s.registered[name] = slices.ContainsFunc(files, func(file string) bool { return inside(file) && !localdata.IsPlaceholder(path.Base(file)) })
		files = slices.DeleteFunc(files, inside)
	}
	return files
}

// inDataset reports whether a path of the tree belongs to a dataset that is not shipped.
func (s *Snapshot) inDataset(name string) bool {
	for ; name != "." && name != "/"; name = path.Dir(name) {
		if _, ok := s.registered[name]; ok {
			return true
		}
	}
	return false
}

// linkDatasets links the datasets in the tree to which no link leads yet, for a run that uses them
// in place.
func (s *Snapshot) linkDatasets() {
	for _, name := range slices.Sorted(maps.Keys(s.registered)) {
		if _, err := os.Stat(s.local(name)); err == nil && !s.behindLink(name) {
			s.linkInside(name)
		}
	}
}

// linkPlaceholders links the data directories of which Git ships only placeholders and ignores the
// rest, so that they follow a run as a whole.
func (s *Snapshot) linkPlaceholders(ctx context.Context, ignored []string) {
	if !s.onMachine {
		return
	}
	hasFiles := map[string]bool{}
	for _, f := range s.Files {
		if dir := s.dataAbove(f.Path); dir != "" && !strings.HasPrefix(f.Path, api.CodeOwnFiles) {
			hasFiles[dir] = hasFiles[dir] || f.Link != "" || !localdata.IsPlaceholder(path.Base(f.Path))
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(hasFiles)) {
		isData := func(entry string) bool {
			return subpath.Within(entry, dir) && !localdata.IsPlaceholder(path.Base(entry))
		}
		if !hasFiles[dir] && (slices.ContainsFunc(ignored, isData) || s.Ignores(ctx, s.local(dir))) {
			s.Link(s.local(dir))
		}
	}
}

// maxDataLinks is the maximum number of ignored entries in data directories that are linked one by
// one.
const maxDataLinks = 5000

// ignoredData returns the ignored entries that hold data below a data directory that is partly
// shipped, such as data/coco beside data/README.md. They must not appear empty in a run.
func (s *Snapshot) ignoredData(entries []string) map[string]bool {
	byDir := map[string][]string{}
	listed := map[string]bool{}
	for _, entry := range entries {
		name := strings.TrimSuffix(entry, "/")
		listed[name] = true
		if dir := s.dataAbove(name); dir != "" && !s.behindLink(name) && !listed[path.Dir(name)] && !localdata.IsPlaceholder(path.Base(name)) && path.Ext(name) != ".so" {
			byDir[dir] = append(byDir[dir], name)
		}
	}
	found := map[string]bool{}
	for _, dir := range slices.Sorted(maps.Keys(byDir)) {
		if len(byDir[dir]) > maxDataLinks { // link all of it instead
			s.Link(s.local(dir))
			s.registered[dir] = false
			continue
		}
		for _, name := range byDir[dir] {
			info, err := os.Stat(s.local(name))
			found[name] = err == nil && (!info.IsDir() || s.onMachine || localdata.Holds(s.local(name)))
		}
	}
	return found
}

// dataAbove returns the outermost data directory above a path of the tree that does not contain the
// start directory, or "".
func (s *Snapshot) dataAbove(name string) (dir string) {
	for at := path.Dir(name); at != "." && !subpath.Within(s.start, at) && path.Base(at) != ".."; at = path.Dir(at) {
		if codepath.IsDataName(path.Base(at)) {
			dir = at
		}
	}
	return dir
}

// Place is a local directory that runs reach by a relative path, but that is not fully shipped.
type Place struct {
	// Path is relative to the start directory, with slashes.
	Path string
	// Local is its absolute path on this machine.
	Local string
	// Required is set for a dataset that would be part of the code if it were not registered.
	Required bool
}

// Places returns the directories in and beside the tree from which runs may read data.
func (s *Snapshot) Places() []Place {
	found := maps.Clone(s.registered)
	for _, f := range s.Files {
		name, isLinked := codepath.Linked(f.Path)
		if !isLinked && (f.Link == "" || !codepath.LeadsOut(f.Path, f.Link) || path.Dir(f.Path) == codepath.OriginDir) {
			continue
		}
		if dir := s.dataAbove(name); dir != "" {
			name = dir
		}
		if _, known := found[name]; !known {
			found[name] = false
		}
	}
	var places []Place
	for _, name := range slices.Sorted(maps.Keys(found)) {
		places = append(places, Place{Path: s.Relative(s.local(name)), Local: s.local(name), Required: found[name]})
	}
	return places
}

// DataDirectories returns the absolute paths of the outermost data directories that are shipped or
// linked.
func (s *Snapshot) DataDirectories() []string {
	found := map[string]bool{}
	for _, f := range s.Files {
		name, _ := codepath.Linked(f.Path)
		if f.Link != "" {
			name += "/." // the link may be such a directory
		}
		if dir := s.dataAbove(name); dir != "" && !strings.HasPrefix(dir, api.CodeOwnFiles) && !s.IsFarAbove(s.local(dir)) {
			found[s.local(dir)] = true
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// Linked returns the absolute paths for which a run has links to the original.
func (s *Snapshot) Linked() (all []string) {
	for _, f := range s.Files {
		if name, isLinked := codepath.Linked(f.Path); isLinked {
			all = append(all, s.local(name))
		}
	}
	return all
}

// Shipped returns the absolute paths of the files that runs get a copy of, and of the directories
// above them. The value of a symlink that leads out of the tree is its target, and "" otherwise.
func (s *Snapshot) Shipped() map[string]string {
	all := map[string]string{}
	for _, f := range s.Files {
		if strings.HasPrefix(f.Path, ".cvlab/") || path.Base(f.Path) == codepath.EmptyFile {
			continue
		}
		for name := f.Path; name != "."; name = path.Dir(name) {
			all[s.local(name)] = ""
		}
		if f.Link != "" && codepath.LeadsOut(f.Path, f.Link) {
			all[s.local(f.Path)] = f.Link
		}
	}
	return all
}

// OnMachines returns the spelling of a local absolute path on the machines. Windows' C:\data
// becomes /C/data.
func OnMachines(name string) string {
	name = filepath.ToSlash(name)
	if volume := filepath.VolumeName(name); volume != "" {
		return "/" + strings.Trim(volume, ":/") + strings.TrimPrefix(name, volume)
	}
	return name
}
