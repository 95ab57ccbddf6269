package finddata

import (
	"debug/elf"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
)

// This file handles the programs that are not written in Python.

// quotesPaths reports whether the paths of a source are strings, unlike those of a shell or a config.
func quotesPaths(name string) bool { return path.Ext(name) == ".py" || cmdline.LanguageOf(name) != "" }

func isShell(name string) bool { return name == "" || (cmdline.IsScript(name) && !quotesPaths(name)) }

// otherLanguages returns the shipped sources in the languages that the known ones start. Python
// projects have many others, which merely build an extension or draw a figure.
func (s Submission) otherLanguages(known []ship.Source) []ship.Source {
	byName := map[string]cmdline.Language{}
	hasScripts := false
	for _, f := range s.Code.Files {
		if language := cmdline.LanguageOf(f.Path); language != "" {
			byName[path.Base(f.Path)] = language
			hasScripts = hasScripts || language != cmdline.Compiled
		}
	}
	if len(byName) == 0 {
		return nil
	}
	isStarted := map[cmdline.Language]bool{}
	for _, source := range known {
		inShell := isShell(source.Name)
		mayStartScript := hasScripts && quotesPaths(source.Name)
		if !inShell && !mayStartScript {
			continue
		}
		for word := range strings.FieldsFuncSeq(source.Text, func(r rune) bool { return strings.ContainsRune(delimiters, r) }) {
			switch language := byName[path.Base(word)]; {
			case language != "" && (inShell || language != cmdline.Compiled):
				isStarted[language] = true
			case inShell && (word == "matlab" || word == "octave"):
				isStarted[cmdline.MATLAB] = true
			case inShell && s.isOwnBinary(word):
				isStarted[cmdline.Compiled] = true
			}
		}
	}
	return s.Code.Read(func(f api.CodeFile) bool { return isStarted[cmdline.LanguageOf(f.Path)] })
}

// isOwnBinary reports whether a word is the relative path of a compiled program.
func (s Submission) isOwnBinary(word string) bool {
	local := filepath.Join(s.Code.Start(), word)
	if !strings.Contains(word, "/") || path.IsAbs(word) || !isFile(local) || localdata.IsSoftware(local) {
		return false
	}
	file, err := elf.Open(local)
	return err == nil && file.Close() == nil
}

// isOpaque reports whether the program starts no code that cvlab reads, so that it may use any data.
func (p *program) isOpaque() bool {
	return !slices.ContainsFunc(p.sources, func(s *source) bool {
		isStarted := len(p.uses[path.Base(s.Name)]) > 0 || p.imports[stemOf(s.Name)] || cmdline.LanguageOf(s.Name) != ""
		return s.quotesPaths() && isStarted
	})
}

// skipsLinks matches recursive searches that skip links and that a run cannot adapt. greps matches the
// text before an argument of grep -r, which is one too.
var (
	skipsLinks = lazy(`recursive_directory_iterator|\bin walkdir\(|shopt +-s[ \w]* globstar`)
	greps      = lazy(`\bgrep\b[^|;]* -[a-zA-Z]*r[^|;]*$`)
)

// unsearchable returns the value of Result.Unsearchable.
func (f *finder) unsearchable() string {
	searches := func(s *source) bool { return path.Ext(s.Name) != ".py" && skipsLinks().MatchString(s.Text) }
	hasSearch := slices.ContainsFunc(f.program.sources, searches)
	startsSearch := func(u use) bool {
		return u.below == "" && !isKey(u.before, u.after) && (hasSearch || greps().MatchString(u.before))
	}
	for _, dir := range f.Code.DataDirectories() {
		isLinkedDirectory := func(local string) bool {
			dataset, _ := f.datasetOf(local)
			return dataset == nil && subpath.Within(local, dir) && !isFile(local) && localdata.Holds(local)
		}
		_, isLink := f.Code.Reach(dir)
		isSearched := slices.ContainsFunc(f.program.usesOf(dir), startsSearch)
		if !isLink && isSearched && slices.ContainsFunc(f.Code.Linked(), isLinkedDirectory) {
			return f.Code.Relative(dir)
		}
	}
	return ""
}
