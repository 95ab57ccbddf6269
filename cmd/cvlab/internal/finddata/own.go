package finddata

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// This file finds the data directories into which runs write.

var directoryTest = lazy(`\b(exists|isdir|is_dir|os\.mkdir)\(| -[de] |mkdir [^-]`)

// linkMissingData links the referenced data directories that Git would ignore if they existed,
// since runs write their downloads and caches there. It returns the missing ones that it leaves to
// the run.
func (f *finder) linkMissingData(ctx context.Context) (missing []string) {
	for _, name := range []string{"data", "dataset", "datasets"} {
		dir := filepath.Join(f.Code.Start(), name)
		if _, err := os.Lstat(dir); err == nil || !f.OnMachine || f.Code.Has(dir) {
			continue
		}
		// The link needs the directory, which a program may take for a finished download.
		mayTestForIt := func(s ship.Source) bool {
			isNamed := slices.ContainsFunc(references([]ship.Source{s}, name), func(r reference) bool { return r.below == "" })
			return isNamed && directoryTest().MatchString(s.Text) && !strings.Contains(s.Text, "download=")
		}
		switch {
		case !f.program.leadsTo(name) || len(references(f.allSources(), name)) == 0:
		case spec.Overlapping(f.inputs, name) != nil, slices.ContainsFunc(f.allSources(), mayTestForIt), !f.Code.Ignores(ctx, dir):
			missing = append(missing, dir)
		default:
			f.Code.Link(dir)
		}
	}
	return missing
}

// noteOwn sets Own, and returns places with those of its directories that predecessors may fill.
func (f *finder) noteOwn(places []ship.Place, missing []string) []ship.Place {
	for _, local := range slices.Concat(f.Code.DataDirectories(), missing) {
		if f.addOwn(local) && f.Waits && !slices.ContainsFunc(places, func(p ship.Place) bool { return p.Local == local }) {
			places = append(places, ship.Place{Path: f.Code.Relative(local), Local: local})
		}
	}
	return places
}

// noteLinked adds the other links to Directories to Own, since a run may replace them with directories.
func (f *finder) noteLinked(places []ship.Place) {
	for _, p := range places {
		reached, isLinked := f.Code.Reach(p.Local)
		isWhole := func(d fsm.Directory) bool { return d.Path == reached && !d.File }
		if isLinked && !f.isOwn(reached) && !f.Code.IsFarAbove(p.Local) && slices.ContainsFunc(f.Directories, isWhole) {
			f.addOwn(p.Local)
		}
	}
}

func (f *finder) addOwn(local string) (isAdded bool) {
	if dataset, _ := f.datasetOf(local); dataset != nil || len(f.Own) == maxDirectories {
		return false
	}
	reached, _ := f.Code.Reach(local)
	name, _ := filepath.Rel(f.Code.Root(), local) // both are absolute
	f.Own = append(f.Own, fsm.OwnData{Path: reached, At: path.Join("code", filepath.ToSlash(name))})
	return true
}

func (f *finder) isOwn(local string) bool {
	return slices.ContainsFunc(f.Own, func(own fsm.OwnData) bool { return own.Path == local })
}
