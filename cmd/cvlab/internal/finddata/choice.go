package finddata

import (
	"cmp"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
)

// This file chooses among the datasets that a run could mean.

// isRequested reports whether an option of the submission names a dataset.
func (f *finder) isRequested(d *Dataset) bool {
	return d != nil && slices.ContainsFunc(f.Spec.Inputs, func(in fsm.Input) bool {
		return in.Dataset.Name == d.Name && cmp.Or(in.Dataset.Owner, d.Owner) == d.Owner
	})
}

// requestedBelow returns the entries of a directory that lead to a requested dataset.
func (f *finder) requestedBelow(d directory) (entries []string) {
	if len(f.Spec.Inputs) == 0 {
		return nil
	}
	requested := &finder{registered: slices.DeleteFunc(slices.Clone(f.registered), func(x Dataset) bool { return !f.isRequested(&x) })}
	entries = requested.registeredBelow(d.local)
	for _, e := range localdata.Entries(d.local) {
		if x, _ := requested.datasetOf(filepath.Join(d.local, e.Name())); x != nil {
			entries = append(entries, e.Name())
		}
	}
	return entries
}

// noteUndecided records the datasets from an index on as Undecided, if they are several.
func (f *finder) noteUndecided(from int) {
	var added []*Dataset
	for _, found := range f.Datasets[from:] {
		if !slices.Contains(added, found.Dataset) {
			added = append(added, found.Dataset)
		}
	}
	if len(added) > 1 {
		f.Undecided = append(f.Undecided, slices.DeleteFunc(added, func(d *Dataset) bool { return slices.Contains(f.Undecided, d) })...)
	}
}

// candidate is a path in the shipped code that lies in a dataset.
type candidate struct {
	pathref.PathMention
	dataset *Dataset
	file    string // that has the path
}

// maxResolved is how many paths of the shipped code are examined on disk.
const maxResolved = 2000

// candidates returns the paths in all shipped sources that lead into datasets. A path of the parent
// of a dataset counts if the code also has the name of its directory.
func (f *finder) candidates() (all []candidate) {
	var words map[string]bool
	datasets := map[string]*Dataset{}
	for _, source := range f.allSources() {
		for _, m := range pathref.AbsolutePaths("", withHomePaths(pathref.WithoutComments(source.Text))) {
			local := f.localOf(m)
			if _, known := datasets[local]; !known && len(datasets) < maxResolved && !localdata.Shared(local) {
				datasets[local], _ = f.datasetOf(local) // it follows links, and a file server may hang
			}
			for i := range f.registered {
				d := &f.registered[i]
				isInside := d == datasets[local] || slices.ContainsFunc(d.Dirs, func(dir string) bool { return subpath.Within(local, dir) })
				child := slices.IndexFunc(d.Dirs, func(dir string) bool { return path.Dir(dir) == local })
				switch {
				case m.Output():
				case isInside:
					all = append(all, candidate{m, d, source.Name})
				case child >= 0 && !subpath.Within(f.Getenv("HOME"), local):
					if words == nil {
						words = wordsOf(f.allSources())
					}
					if hasWords(words, path.Base(d.Dirs[child])) {
						all = append(all, candidate{pathref.PathMention{Path: d.Dirs[child]}, d, source.Name})
					}
				}
			}
		}
	}
	return all
}

// registeredInCode adds the datasets whose paths only a file has that the command does not name,
// such as a module or an included config. Such files often list all datasets that a project
// supports.
func (f *finder) registeredInCode() {
	if len(f.registered) == 0 || f.Code == nil {
		return
	}
	all := f.candidates()
	isChosen := func(c candidate) bool {
		return f.isRequested(c.dataset) || slices.ContainsFunc(f.Datasets, func(found Found) bool { return found.Dataset == c.dataset })
	}
	own := wordsOf(slices.Concat(f.command, f.Named))
	isNamed := func(c candidate) bool {
		config := strings.TrimSuffix(path.Base(c.file), path.Ext(c.file))
		return hasWords(own, c.dataset.Name) || hasWords(own, path.Base(c.dataset.Path)) || (path.Ext(c.file) != ".py" && hasWords(own, config))
	}
	// A file's list is narrowed by a choice among its datasets. Other files may have further ones.
	byFile := map[string][]candidate{}
	for _, c := range all {
		key := c.file
		if path.Ext(c.file) != ".py" {
			key = path.Dir(c.file) + "/" // alternative configs lie side by side
		}
		byFile[key] = append(byFile[key], c)
	}
	for _, key := range slices.Sorted(maps.Keys(byFile)) {
		list := byFile[key]
		before := len(f.Datasets)
		for _, keep := range []func(candidate) bool{isChosen, isNamed} {
			if slices.ContainsFunc(list, keep) {
				list = slices.DeleteFunc(list, func(c candidate) bool { return !keep(c) })
				break
			}
		}
		for _, c := range list {
			f.mention(c.PathMention, false)
		}
		f.noteUndecided(before)
	}
}

func splitWords(text string) []string {
	return strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
}

// wordsOf returns the words in sources, in lower case.
func wordsOf(sources []ship.Source) map[string]bool {
	words := map[string]bool{}
	for _, source := range sources {
		for _, word := range splitWords(pathref.WithoutComments(source.Text)) {
			words[word] = true
		}
	}
	return words
}

// hasWords reports whether words has all those of a name.
func hasWords(words map[string]bool, name string) bool {
	parts := splitWords(name)
	return len(parts) > 0 && !slices.ContainsFunc(parts, func(part string) bool { return !words[part] })
}
