package finddata

import (
	"maps"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
)

// commandSources returns the text of a submission's command, script, config and variables.
func commandSources(s *fsm.Spec) []ship.Source {
	all := []ship.Source{{Text: strings.Join(s.Command, " ")}, {Text: s.Script}, {Text: s.Config}}
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		if !strings.HasPrefix(name, "PYTHON") {
			all = append(all, ship.Source{Text: name + "=" + s.Env[name]})
		}
	}
	return all
}

// withoutOtherPrograms removes the scripts that nothing else names: the project's other programs,
// whose data this run does not need. It keeps modules of packages, which may be imported
// dynamically, and everything if the command may find its scripts by itself, as pytest does.
func withoutOtherPrograms(code, command, named []ship.Source) []ship.Source {
	own := slices.Concat(command, named)
	if !slices.ContainsFunc(named, func(s ship.Source) bool { return cmdline.IsScript(s.Name) }) || mentionsAny(own, []string{"*.py", "*.sh", "pytest"}) {
		return code
	}
	packages := map[string]bool{}
	unnamed := map[string][]string{}
	for _, s := range code {
		packages[path.Dir(s.Name)] = packages[path.Dir(s.Name)] || path.Base(s.Name) == "__init__.py"
	}
	for _, s := range code {
		if stem := stemOf(s.Name); cmdline.IsScript(s.Name) && !packages[path.Dir(s.Name)] && stem != "__main__" && !strings.ContainsFunc(stem, isBreak) {
			unnamed[stem] = append(unnamed[stem], s.Name)
		}
	}
	for _, s := range slices.Concat(own, code) {
		self := stemOf(s.Name)
		for word := range strings.FieldsFuncSeq(s.Text, isBreak) {
			if word != self || len(unnamed[word]) > 1 {
				delete(unnamed, word)
			}
		}
	}
	return slices.DeleteFunc(code, func(s ship.Source) bool { return slices.Contains(unnamed[stemOf(s.Name)], s.Name) })
}

func isBreak(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '_' && r != '-' }

func stemOf(name string) string { return strings.TrimSuffix(path.Base(name), path.Ext(name)) }

// reference is an occurrence of a directory's name as a path.
type reference struct {
	// below is the rest of the path as far as it is literal, or "" for the directory itself.
	below  string
	output bool
}

// whole reports whether the program may read anything in the directory.
func (r reference) whole() bool { return r.below == "" && !r.output }

const (
	// delimiters end a path in a command or a config.
	delimiters = " \t\r\n\"'`;&|<>()[],=:\\"
	// maxPath is how much of the text around a name is read as its path.
	maxPath = 512
)

// joined matches the continuation of a Python path after a string: , "pets" or ) / "pets".
var joined = lazy(`^["']\s*(?:,|\)?\s*/)\s*["']([\pL\pN_][^"'\n]*)["']`)

// references returns the relative paths in sources that lead through an entry with the given name.
func references(sources []ship.Source, name string) []reference {
	var all []reference
	seen := map[reference]bool{}
	for _, source := range sources {
		if !strings.Contains(source.Text, name) {
			continue
		}
		text := "\n" + pathref.WithoutComments(source.Text) + "\n"
		for at := 0; ; {
			i := strings.Index(text[at:], name)
			if i < 0 {
				break
			}
			i += at
			at = i + len(name)
			r, ok := referenceAt(text[max(0, i-maxPath):i], text[at:min(len(text), at+maxPath)], quotesPaths(source.Name))
			if ok && !seen[r] {
				seen[r] = true
				all = append(all, r)
			}
		}
	}
	return all
}

// referenceAt interprets a name with the text before and after it, neither of which is empty. With
// inStrings a path must be a string, since data is also a common variable.
func referenceAt(before, after string, inStrings bool) (reference, bool) {
	begin := strings.LastIndexAny(before, delimiters) + 1
	key, above := before[:begin], before[begin:]
	end := strings.IndexAny(after+"\n", delimiters)
	quote := key[max(0, len(key)-1):]
	isString := quote == `"` || quote == "'"
	if i := strings.Index(after, quote); isString && i > end && after[0] == '/' && !strings.Contains(after[:i], "\n") {
		end = i // a name with spaces; the entry is then also tried up to the first of them
	}
	rest, next := after[:end], after[end:]
	isBareName := above == "" && rest == ""
	switch {
	case above != "" && !strings.HasSuffix(above, "/"), rest != "" && rest[0] != '/':
		return reference{}, false // a part of another name
	case len(above) > 1 && (above[0] == '/' || above[0] == '~'):
		return reference{}, false // an absolute path or a URL
	case isBareName && ((inStrings && !isString) || isKey(key, next)):
		return reference{}, false
	case inStrings && above == "" && !isString && !strings.ContainsAny(key[strings.LastIndexByte(key, '\n')+1:], `"'`):
		return reference{}, false // a division
	}
	if m := joined().FindStringSubmatch(next); inStrings && m != nil && !strings.HasSuffix(strings.TrimRight(key, `"' `), "[") {
		rest += "/" + m[1]
	}
	if i := strings.IndexAny(rest, "$*?{%"); i >= 0 {
		rest = rest[:strings.LastIndexByte(rest[:i], '/')]
	}
	return reference{below: path.Clean("/" + rest)[1:], output: pathref.IsOutput(key)}, true
}

// isKey reports whether a word between before and after is a key, as in data: or batch["data"].
func isKey(before, after string) bool {
	after = strings.TrimLeft(after, `"' `)
	if strings.HasPrefix(after, ":") || strings.HasPrefix(after, "=") {
		return true
	}
	owner, ok := strings.CutSuffix(strings.TrimRight(before, `"'`), "[")
	return ok && strings.HasPrefix(after, "]") && owner != "" && !strings.ContainsAny(owner[len(owner)-1:], " \t\n=(,:")
}
