// Package finddata determines what a submission reads besides its tracked code. Ignored files join
// the snapshot, and registered directories become datasets of the run. Other data follows the run
// from this machine, or else restricts it to machines that have it.
//
// It cannot run the program, so it goes by the paths in the command, the config and the code. In
// doubt a directory counts as needed: a run that waits is better than one that trains on nothing.
package finddata

import (
	"cmp"
	"context"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs/saves"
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
	// With are the paths that the user asks for. Code has those in its tree.
	With []string
	// Getenv returns a variable of the submitter.
	Getenv func(name string) string
	// Kept are the datasets that a rerun has from its original.
	Kept []fsm.Input
	// OnMachine is set if this computer is part of the cluster, so that its data can follow a run.
	OnMachine bool
	// Waits is set if it starts after other runs.
	Waits bool
	// Ask asks whether a path is an input or an old output. It may be nil.
	Ask func(local string) (isInput, answered bool)
}

// Found is a registered directory that a run reaches.
type Found struct {
	Input   fsm.Input
	Dataset *Dataset
}

// Result is the data of a submission, beyond what its options request.
type Result struct {
	Datasets []Found
	// Directories follow the run, and LocalData restricts it.
	Directories []fsm.Directory
	LocalData   []string
	Own         []fsm.OwnData
	Left        []fsm.LeftBehind
	// Missed names those of Left that the run may need.
	Missed []string
	// Undecided lists the datasets that were all added because the run may read any of them.
	Undecided []*Dataset
	// Unreachable is a relative path of the program that no run can follow, or "".
	Unreachable string
	// Unsearchable is a partly shipped directory in which the program would skip the links, or "".
	Unsearchable string
}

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
	program          *program
	// omitted maps the shipped directories to their entries that are or contain ignored paths.
	omitted map[string][]string
	// linked holds the named paths that follow as data.
	linked []string
	Result
}

// Find examines a submission, and adds the ignored files that it needs to its code. registered is the
// result of Locate.
func Find(ctx context.Context, s Submission, registered []Dataset) Result {
	f := &finder{Submission: s, registered: registered, written: map[string]bool{}, inputs: slices.Concat(s.Spec.Inputs, s.Kept)}
	f.command = commandSources(s.Spec)
	f.readProgram()
	var places []ship.Place
	if s.Code != nil {
		f.ignoredFiles(ctx)
		if f.program.comparesTimes() {
			s.Code.KeepTimes()
		}
		missing := f.linkMissingData(ctx)
		places = s.Code.Places()
		if s.OnMachine && !slices.Contains(s.Spec.LocalData, spec.NoLocalData) {
			places = f.noteOwn(places, missing)
		}
		f.shipped = s.Code.Shipped()
		f.origin = ship.OriginOf(s.Code.CodeSnapshot)
	}
	if slices.Contains(s.Spec.LocalData, spec.NoLocalData) {
		return f.Result
	}
	mentions := spec.PathsOf(s.Spec)
	f.noteOutputs(places, mentions)
	for _, p := range places {
		f.place(ctx, p)
	}
	for _, m := range mentions {
		f.mention(m, true)
	}
	for _, source := range s.Named {
		for _, m := range pathref.AbsolutePaths("", pathref.WithoutComments(source.Text)) {
			f.mention(m, isCalledData(m) && !f.isReplaced(m))
		}
	}
	f.asked()
	f.registeredInCode()
	f.outsideDirectories()
	f.weights()
	f.outsideFiles(mentions)
	for _, local := range f.linked {
		f.visit(directory{reached: f.Code.Relative(local), local: local, below: []string{""}})
	}
	f.settle()
	if s.Code != nil {
		f.noteLinked(s.Code.Places())
		f.Unreachable = f.unreachable(mentions)
		f.Unsearchable = f.unsearchable()
	}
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

// Sources returns the text of a submission, and of the code that its program may run.
func (s Submission) Sources() []ship.Source {
	command := commandSources(s.Spec)
	all := slices.Concat(command, s.Named)
	if s.Code != nil {
		all = append(all, withoutOtherPrograms(s.Code.Sources(), command, s.Named)...)
		all = append(all, s.otherLanguages(all)...)
	}
	return all
}

// allSources returns Sources, which are read only when needed.
func (f *finder) allSources() []ship.Source {
	if f.sources == nil {
		f.sources = f.Sources()
	}
	return f.sources
}

// place examines a directory or file that runs reach by a relative path.
func (f *finder) place(ctx context.Context, p ship.Place) {
	name := path.Base(p.Path)
	if (f.Spec.NeedsKit() && !subpath.Within(p.Path, "data")) || localdata.IsSoftware(p.Local) {
		return // the kit runs beside its code, and has only data linked there
	}
	if f.Code.IsFarAbove(p.Local) && !f.program.leadsTo(p.Path) {
		return // a script in a subdirectory means a path in the tree
	}
	isData := codepath.IsDataName(name)
	d := directory{reached: p.Path, local: p.Local, isData: isData, optional: isOutputName(name) && !isFile(p.Local)}
	// A missing directory will be created, which needs more evidence.
	d.mayBeEmpty = isData && (exists(p.Local, "") || f.program.leadsTo(p.Path))
	all := references(f.allSources(), name)
	for _, r := range all {
		// An index may lead to the files beside it.
		isSingleFile := r.below != "" && isFile(filepath.Join(p.Local, r.below)) && !saves.IsText(r.below)
		if isData && r.output && r.below != "" {
			d.written = append(d.written, r.below)
		} else if !r.output && (isData || !isSingleFile) {
			d.below = append(d.below, r.below)
		}
	}
	dir := path.Base(path.Dir(p.Path))
	module, _, _ := strings.Cut(name, ".")
	isInWholeData := codepath.IsDataName(dir) && slices.ContainsFunc(references(f.allSources(), dir), reference.whole)
	isOnlyCreated := isData && len(all) > 0 && len(d.below)+len(d.written) == 0
	isImported := !isData && f.program.imports[module]
	mayBeUsed := isData && len(all) == 0 && f.OnMachine && !f.Spec.NeedsKit() && f.program.isOpaque()
	if p.Required || isInWholeData || isOnlyCreated || isImported || mayBeUsed {
		d.below = []string{""}
	}
	if len(d.below)+len(d.written) > 0 {
		f.visit(d)
	}
	if dataset, _ := f.datasetOf(p.Local); dataset == nil && !isData && len(all) > 0 {
		f.entry(ctx, p.Local, false)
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
	if info, err := os.Stat(local); err == nil && info.IsDir() && !localdata.IsSoftware(local) && !localdata.IsGeneral(local, f.Getenv("HOME")) {
		f.visit(directory{reached: local, local: local, below: []string{""}, optional: !likely})
	}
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

func exists(dir, name string) bool {
	_, err := os.Stat(filepath.Join(dir, name))
	return err == nil
}

func isFile(local string) bool {
	info, err := os.Stat(local)
	return err == nil && info.Mode().IsRegular()
}
