package finddata

import (
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
)

// This file finds the names of files in a program.

// program is the command with the sources that it leads to. Unlike Submission.Sources, it omits
// what is in doubt, or a training would get the old checkpoint that the evaluation beside it loads.
type program struct {
	sources []*source
	// start is the directory in which shipped code starts, with slashes, or "".
	start string
	// uses holds the occurrences of each component of a path.
	uses map[string][]use
	// imports and words hold the words of its import statements, and of all its text.
	imports, words map[string]bool
	// settings holds the words of its command and configs.
	settings map[string]bool
}

type source struct {
	// Name is empty for the text of the submission.
	ship.Source
	// isShell is set for a command or a shell script, and tested has the operands of its file tests.
	isShell bool
	tested  string
	// isLibrary is set for another program that is only imported.
	isLibrary bool
}

func (s *source) quotesPaths() bool { return quotesPaths(s.Name) }

// use is an occurrence of a name in a path.
type use struct {
	source *source
	// above and below are the neighboring components, or "" if there is no literal one.
	above, below string
	// before and after are the text around the path on its line.
	before, after string
	// up is how often the path begins with "..".
	up int
	// isBare is set if the name is all of the path.
	isBare bool
	// isArgument is set if a shell passes the path without testing for it, also through a variable.
	isArgument bool
}

const (
	// maxUses is how many occurrences of one name are examined.
	maxUses = 100
	// variableParts mark a component of a path as a template or a pattern.
	variableParts = "$*?{}%"
)

func lazy(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}

var (
	prose    = lazy(`(?s)""".*?"""|'''.*?'''| # [^\n]*`)
	quoted   = lazy(`"[^"]*"|'[^']*'`)
	fileTest = lazy(`(\[|\btest) +(! +)?-[defs] +(\S+)`)
)

// readProgram finds the program of the submission.
func (f *finder) readProgram() {
	p := &program{uses: map[string][]use{}, imports: map[string]bool{}, words: map[string]bool{}, settings: map[string]bool{}}
	f.program = p
	f.sources = nil
	for _, s := range slices.Concat(f.command, f.Named) {
		p.add(s, false)
	}
	for _, word := range f.Spec.Command {
		if strings.Contains(word, " ") { // it may be one path
			p.addPath(p.sources[0], word, "", "")
		}
	}
	if f.Code == nil {
		return
	}
	p.start = filepath.ToSlash(f.Code.Start())
	f.addReached(f.Code.Sources())
	f.addReached(f.otherLanguages(p.texts()))
	if p.imports["dotenv"] || p.imports["rootutils"] || p.imports["pyrootutils"] { // they load it by themselves
		p.addPath(p.sources[0], ".env", "", "")
	}
}

// addReached adds those of the given sources to the program to which it leads.
func (f *finder) addReached(rest []ship.Source) {
	p := f.program
	packages := map[string]bool{}
	for _, s := range rest {
		packages[path.Dir(s.Name)] = packages[path.Dir(s.Name)] || path.Base(s.Name) == "__init__.py"
	}
	namesScript := slices.ContainsFunc(f.Named, func(s ship.Source) bool { return cmdline.IsScript(s.Name) })
	for before := -1; before != len(rest); {
		before = len(rest)
		rest = slices.DeleteFunc(rest, func(s ship.Source) bool {
			stem := stemOf(s.Name)
			isMain := strings.Contains(s.Text, "__main__") || strings.HasPrefix(stem, "test_")
			isNamed := len(p.uses[path.Base(s.Name)]) > 0
			isReached := p.words[stem] || cmdline.LanguageOf(s.Name) == cmdline.Compiled
			if cmdline.IsScript(s.Name) {
				// A package may import its modules by names that it computes.
				mayBeModule := !isMain && (packages[path.Dir(s.Name)] || p.settings[stem])
				isReached = p.imports[stem] || mayBeModule || !namesScript
				if namesScript && !f.isNear(path.Dir(s.Name)) {
					return false
				}
			}
			if isNamed || isReached {
				p.add(s, namesScript && isMain && !isNamed)
			}
			return isNamed || isReached
		})
	}
}

// comparesTimes reports whether the program may decide by the times of files what is out of date.
func (p *program) comparesTimes() bool {
	hasAny := func(words map[string]bool, all ...string) bool {
		return slices.ContainsFunc(all, func(word string) bool { return words[word] })
	}
	return hasAny(p.words, "getmtime", "st_mtime") || hasAny(p.settings, "make", "cmake", "ninja", "cargo", "snakemake", "build_ext")
}

func (p *program) texts() (all []ship.Source) {
	for _, s := range p.sources {
		all = append(all, s.Source)
	}
	return all
}

// isNear reports whether the program may load scripts from a directory of the code. A repository of
// examples has a main.py and a model.py in each.
func (f *finder) isNear(dir string) bool {
	local := filepath.Join(f.Code.Root(), dir)
	return f.hasStart(local) || f.program.imports[path.Base(dir)] || len(f.program.usesOf(local)) > 0
}

// leadsTo reports whether the program has a path with the last component and the depth of a relative
// one.
func (p *program) leadsTo(name string) bool {
	return slices.ContainsFunc(p.uses[path.Base(name)], func(u use) bool { return u.up == strings.Count(name, "../") })
}

// add indexes a source.
func (p *program) add(from ship.Source, isLibrary bool) {
	s := &source{Source: from, isLibrary: isLibrary}
	s.Text = pathref.WithoutComments(s.Text)
	if s.quotesPaths() {
		s.Text = prose().ReplaceAllString(s.Text, "")
	}
	s.isShell = isShell(s.Name)
	if s.isShell {
		for _, m := range fileTest().FindAllStringSubmatch(s.Text, -1) {
			s.tested += m[3] + " "
		}
	}
	p.sources = append(p.sources, s)
	previous := ""
	for line := range strings.Lines(s.Text) {
		line = strings.TrimSpace(line)
		isImport := strings.HasPrefix(line, "import ") || strings.HasPrefix(line, "from ") || strings.Contains(line, " -m ")
		for word := range strings.FieldsFuncSeq(line, isBreak) {
			p.words[word] = true
			if isImport {
				p.imports[word] = true
			}
			if !s.quotesPaths() {
				p.settings[word] = true
			}
		}
		if isContinued := strings.HasSuffix(previous, ",") || strings.HasSuffix(previous, "("); !isContinued || !s.quotesPaths() {
			previous = ""
		}
		p.addLine(s, previous, line)
		previous = line
	}
}

// addLine indexes the paths in a line.
func (p *program) addLine(s *source, previous, line string) {
	add := func(from, to int) {
		name := line[from:to]
		after := line[to:min(len(line), to+maxPath)]
		before := previous[max(0, len(previous)-maxPath):] + line[max(0, from-maxPath):from]
		// After a file, the next string is another argument.
		for rest := after; s.quotesPaths() && path.Ext(name) == ""; {
			m := joined().FindStringSubmatch(rest)
			if m == nil {
				break
			}
			name += "/" + m[1]
			rest = rest[len(m[0])-1:]
		}
		p.addPath(s, name, before, after)
	}
	words := func(from, to int, all bool) {
		for from < to {
			end := from + strings.IndexAny(line[from:to]+" ", delimiters)
			if end > from && (all || strings.ContainsAny(line[from:end], "/.")) {
				add(from, end)
			}
			from = end + 1
		}
	}
	if strings.ContainsAny(line, `"'`) {
		for _, at := range quoted().FindAllStringIndex(line, -1) {
			hasWords := strings.ContainsAny(line[at[0]+1:at[1]-1], delimiters)
			if s.quotesPaths() || hasWords {
				add(at[0]+1, at[1]-1)
			}
			if s.quotesPaths() && hasWords {
				words(at[0]+1, at[1]-1, false)
			}
		}
	}
	if !s.quotesPaths() {
		words(0, len(line), true)
	}
}

func (p *program) addPath(s *source, name, before, after string) {
	if strings.HasPrefix(name, "//") || strings.Contains(name, "://") {
		return // a URL
	}
	parts := strings.Split(path.Clean(name), "/")
	literal := func(i int) string {
		if i < 0 || i == len(parts) || parts[i] == ".." || parts[i] == "~" || strings.ContainsAny(parts[i], variableParts) {
			return ""
		}
		return parts[i]
	}
	for i, part := range parts {
		if literal(i) != "" && len(p.uses[part]) < maxUses {
			u := use{source: s, above: literal(i - 1), below: literal(i + 1), before: before, after: after, isBare: !strings.Contains(name, "/")}
			u.isArgument = s.isShell && !strings.Contains(s.tested, part) && !strings.Contains(s.tested, "$")
			u.up = strings.Count(name, "../")
			p.uses[part] = append(p.uses[part], u)
		}
	}
}
