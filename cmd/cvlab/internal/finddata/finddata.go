// Package finddata determines which directories of this machine a submission reads its data from.
// Registered ones become datasets of the run, at the paths by which it reaches them. The others
// restrict the run to machines that have them.
//
// It cannot run the program, so it goes by the paths in the command, the config and the code. In
// doubt a directory counts as needed: a run that waits is better than one that trains on nothing.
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
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
)

// Submission is what is known about a run before it is submitted.
type Submission struct {
	Spec *fsm.Spec
	// Code is the snapshot that it ships, or nil.
	Code *ship.Snapshot
	// Named are the scripts and configs that its command names.
	Named []ship.Source
	// Getenv returns a variable of the submitter.
	Getenv func(name string) string
}

// Found is a registered directory that a run reaches.
type Found struct {
	Input   fsm.Input
	Dataset *Dataset
}

// Result is the data of a submission, beyond what its options request.
type Result struct {
	Datasets  []Found
	LocalData []string
	// Undecided lists the datasets that were all added because the run may read any of them.
	Undecided []*Dataset
}

// maxListed is how many entries of one directory are listed as local data. Beyond that, the
// directory itself is.
const maxListed = 8

type finder struct {
	Submission
	registered []Dataset
	// written holds the datasets to which the command writes, by Ref. Its output would be lost.
	written map[string]bool
	// command is the text of the submission itself, and sources adds that of all its code.
	command, sources []ship.Source
	shipped          map[string]string
	origin           pathref.Origin
	inputs           []fsm.Input // requested or found
	Result
}

// Find examines a submission. registered is the result of Locate.
func Find(s Submission, registered []Dataset) Result {
	f := &finder{Submission: s, registered: registered, written: map[string]bool{}, inputs: slices.Clone(s.Spec.Inputs)}
	f.command = commandSources(s.Spec)
	var places []ship.Place
	if s.Code != nil {
		places = s.Code.Places()
		f.shipped = s.Code.Shipped()
		f.origin = ship.OriginOf(s.Code.CodeSnapshot)
	}
	mentions := spec.PathsOf(s.Spec)
	f.noteOutputs(places, mentions)
	for _, p := range places {
		f.place(p)
	}
	for _, m := range mentions {
		f.mention(m, true)
	}
	for _, source := range s.Named {
		for _, m := range pathref.AbsolutePaths("", pathref.WithoutComments(source.Text)) {
			// A script has many paths that are only defaults.
			f.mention(m, strings.Contains(strings.ToLower(m.Key[strings.LastIndexByte(m.Key, '\n')+1:]+m.Path), "data"))
		}
	}
	f.registeredInCode()
	f.weights()
	return f.Result
}

// spellings returns a local path as it is written and without symlinks, as machines would spell it.
func spellings(local string) []string {
	return slices.Compact([]string{ship.OnMachines(ship.Resolve(local)), ship.OnMachines(local)})
}

// datasetOf returns the dataset that contains a local path, and the path within it.
func (f *finder) datasetOf(local string) (*Dataset, string) {
	if len(f.registered) == 0 {
		return nil, ""
	}
	for _, name := range spellings(local) {
		for i, d := range f.registered {
			for _, dir := range d.Dirs {
				if subpath.Within(name, dir) {
					return &f.registered[i], strings.TrimPrefix(name[len(dir):], "/")
				}
			}
		}
	}
	return nil, ""
}

// registeredBelow returns the entries of a local directory that lead to a dataset. They need not
// exist on this machine.
func (f *finder) registeredBelow(local string) (entries []string) {
	for _, name := range spellings(local) {
		for _, d := range f.registered {
			for _, dir := range d.Dirs {
				if rest, ok := strings.CutPrefix(dir, name+"/"); ok {
					first, _, _ := strings.Cut(rest, "/")
					entries = append(entries, first)
				}
			}
		}
	}
	return entries
}

// noteOutputs finds the datasets to which the command writes.
func (f *finder) noteOutputs(places []ship.Place, mentions []pathref.PathMention) {
	var outputs []string
	for _, m := range mentions {
		if m.Output() {
			outputs = append(outputs, f.localOf(m))
		}
	}
	for _, p := range places {
		for _, r := range references(f.command, path.Base(p.Path)) {
			if r.output {
				outputs = append(outputs, filepath.Join(p.Local, r.below))
			}
		}
	}
	for _, local := range outputs {
		if d, _ := f.datasetOf(local); d != nil {
			f.written[d.Ref] = true
		}
	}
}

func (f *finder) localOf(m pathref.PathMention) string {
	if rest, ok := strings.CutPrefix(m.Path, "~/"); ok {
		return filepath.Join(f.Getenv("HOME"), rest)
	}
	return m.Path
}

// allSources returns the text of the submission and its code, which is read only when needed.
func (f *finder) allSources() []ship.Source {
	if f.sources == nil {
		f.sources = slices.Concat(f.command, f.Named)
		if f.Code != nil {
			f.sources = append(f.sources, withoutOtherPrograms(f.Code.Sources(), f.command, f.Named)...)
		}
	}
	return f.sources
}

// place examines a directory that runs reach by a relative path.
func (f *finder) place(p ship.Place) {
	name := path.Base(p.Path)
	if (f.Spec.NeedsKit() && !subpath.Within(p.Path, "data")) || isSoftware(p.Local) {
		return // the kit runs beside its code, and has only data linked there
	}
	var below []string
	for _, r := range references(f.allSources(), name) {
		if !r.output {
			below = append(below, r.below)
		}
	}
	if dir := path.Base(path.Dir(p.Path)); p.Required || (codepath.IsDataName(dir) && slices.ContainsFunc(references(f.allSources(), dir), reference.whole)) {
		below = []string{""}
	}
	if len(below) == 0 {
		return
	}
	before := len(f.Datasets)
	f.visit(directory{reached: p.Path, local: p.Local, below: below, byEntry: codepath.IsDataName(name), optional: pathref.IsOutput(name + "=")})
	if len(f.Datasets) > before || spec.Overlapping(f.inputs, p.Path) != nil {
		f.Code.Provided(p)
	}
}

// mention examines an absolute path. If it is not registered, it restricts the run only if likely
// is set.
func (f *finder) mention(m pathref.PathMention, likely bool) {
	local := f.localOf(m)
	if m.Output() || !filepath.IsAbs(local) {
		return
	}
	if moved, _ := f.origin.Relocate(m.Key, m.Path, ""); moved != m.Path {
		return // the run has a copy
	}
	// The shortest path that leads into a dataset provides the most of it.
	for end := 1; len(f.registered) > 0 && end <= len(local); end++ {
		if end == len(local) || local[end] == '/' {
			if d, _ := f.datasetOf(local[:end]); d != nil {
				f.visit(directory{reached: local[:end], local: local[:end], below: []string{""}})
				return
			}
		}
	}
	if info, err := os.Stat(local); err == nil && info.IsDir() && !isSoftware(local) && !isGeneral(local, f.Getenv("HOME")) {
		f.visit(directory{reached: local, local: local, below: []string{""}, optional: !likely})
	}
}

// directory is a local path that a run may read.
type directory struct {
	// reached is the run's path for it.
	reached, local string
	// below are the paths in it that the run refers to; "" is all of it.
	below []string
	// byEntry is set if its entries are separate datasets, as in data/.
	byEntry bool
	// optional is set if it is probably not data, unless it is registered.
	optional bool
}

// visit records the datasets and the local data in a directory.
func (f *finder) visit(d directory) {
	for _, local := range f.unprovided(d) {
		if target := f.shipped[local]; target != "" {
			local = target
		}
		name := path.Clean(ship.OnMachines(local))
		covers := func(dir string) bool { return subpath.Within(name, dir) }
		if !d.optional && !slices.ContainsFunc(f.LocalData, covers) && !slices.ContainsFunc(f.Spec.LocalData, covers) {
			f.LocalData = append(f.LocalData, name)
		}
	}
}

// unprovided adds the datasets in a directory, and returns the directories with other data.
func (f *finder) unprovided(d directory) []string {
	other := spec.Overlapping(f.inputs, d.reached)
	inPlace := slices.ContainsFunc(f.Spec.LocalData, func(dir string) bool { return subpath.Within(ship.OnMachines(d.local), dir) })
	if inPlace || (other != nil && subpath.Within(d.reached, other.Path)) {
		return nil
	}
	target, isShipped := f.shipped[d.local]
	partly := isShipped && target == ""
	info, err := os.Stat(d.local)
	if err == nil && !info.IsDir() {
		return nil
	}
	for _, name := range spellings(d.local) { // the user has put a dataset where the path leads
		if in := spec.Overlapping(f.Spec.Inputs, name); in != nil && other == nil && subpath.Within(name, in.Path) {
			i := slices.IndexFunc(f.registered, func(x Dataset) bool { return x.Name == in.Dataset.Name && cmp.Or(in.Dataset.Owner, x.Owner) == x.Owner })
			if i >= 0 && f.provide(&f.registered[i], strings.TrimPrefix(in.Sub+name[len(in.Path):], "/"), d.reached) {
				return nil
			}
		}
	}
	dataset, sub := f.datasetOf(d.local)
	if dataset != nil && other == nil && f.standsFor(dataset, d.local) && f.provide(dataset, sub, d.reached) {
		return nil
	}
	whole := slices.Contains(d.below, "")
	hasOnlyEntries := partly || (d.byEntry && !whole)
	if other != nil || hasOnlyEntries || (dataset == nil && f.leadsToDataset(d.local)) {
		return f.unprovidedEntries(d, whole)
	}
	if localdata.Holds(d.local) {
		return []string{d.local}
	}
	return nil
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

// unprovidedEntries is unprovided for the entries of a directory.
func (f *finder) unprovidedEntries(d directory, whole bool) []string {
	below := map[string][]string{}
	for _, name := range d.below {
		if first, rest, _ := strings.Cut(name, "/"); first != "" {
			below[first] = append(below[first], rest)
		}
	}
	if requested := f.requestedBelow(d); whole && len(requested) > 0 { // that ends the guessing
		for _, name := range requested {
			below[name] = []string{""}
		}
	} else if whole {
		defer f.noteUndecided(len(f.Datasets))
		names := f.registeredBelow(d.local)
		for _, e := range localdata.Entries(d.local) {
			names = append(names, e.Name())
		}
		for _, name := range slices.DeleteFunc(names, localdata.IsPlaceholder) {
			below[name] = []string{""}
		}
	}
	var dirs, files []string
	for _, name := range slices.Sorted(maps.Keys(below)) {
		local := filepath.Join(d.local, name)
		_, isShipped := f.shipped[local]
		if info, err := os.Stat(local); err == nil && !info.IsDir() {
			if !isShipped {
				files = append(files, name)
			}
			continue
		}
		dirs = append(dirs, f.unprovided(directory{reached: path.Join(d.reached, name), local: local, below: below[name]})...)
	}
	// Beside datasets, a file is usually the archive that one came from.
	if spec.Overlapping(f.inputs, d.reached) != nil {
		files = slices.DeleteFunc(files, func(name string) bool { return len(references(f.allSources(), name)) == 0 })
	}
	if len(files) > 0 || len(dirs) > maxListed {
		return []string{d.local}
	}
	return dirs
}

// provide adds a dataset, or its subdirectory sub, at a path. It returns false if no option can
// express that.
func (f *finder) provide(d *Dataset, sub, at string) bool {
	in := fsm.Input{Kind: fsm.TreeDataset, Dataset: fsm.DatasetName{Owner: d.Owner, Name: d.Name}, Sub: sub, Path: at}
	if d.own() {
		in.Dataset.Owner = ""
	}
	for _, asked := range f.Spec.Inputs { // a run sees one version
		if asked.Dataset.Name == d.Name && cmp.Or(asked.Dataset.Owner, d.Owner) == d.Owner {
			in.Version = asked.Version
		}
	}
	if parsed, err := spec.ParseDataset(spec.FormatDataset(in)); err != nil || parsed != in || len(f.inputs) >= fsm.MaxInputs/2 {
		return false
	}
	f.inputs, f.Datasets = append(f.inputs, in), append(f.Datasets, Found{in, d})
	return true
}

// isSoftware reports whether a directory belongs to a Python environment or to the system.
func isSoftware(local string) bool {
	for _, dir := range []string{"/bin", "/boot", "/dev", "/etc", "/lib", "/lib64", "/proc", "/run", "/sbin", "/sys", "/usr"} {
		if subpath.Within(local, dir) && !subpath.Within(local, "/dev/shm") && !subpath.Within(local, "/run/media") {
			return true
		}
	}
	for dir := local; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if exists(dir, "pyvenv.cfg") || exists(dir, "conda-meta") {
			return true
		}
	}
	return false
}

// isGeneral reports whether a directory is a home, a temporary directory or a project rather than
// data.
func isGeneral(local, home string) bool {
	if slices.Contains([]string{"/dev/shm", "/var/tmp", "/opt", "/var"}, local) || subpath.Within(home, local) || subpath.Within(os.TempDir(), local) {
		return true
	}
	if exists(local, "pyproject.toml") || exists(local, "setup.py") || exists(local, "__init__.py") {
		return true
	}
	return exists(local, ".git") && slices.ContainsFunc(localdata.Entries(local), func(e os.DirEntry) bool { return path.Ext(e.Name()) == ".py" })
}

func exists(dir, name string) bool {
	_, err := os.Stat(filepath.Join(dir, name))
	return err == nil
}
