package resume

import (
	"cmp"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
)

// Limits on reading a program's files for the paths that they name.
const (
	maxMentions    = 500
	maxPerSource   = 100 // a list of samples has more
	maxSources     = 2000
	maxSourceBytes = 256 << 10
)

// mentions returns Mentioned, followed by the paths in the output and the sources, and which follow
// a word such as mkdir or save_dir.
func (s Search) mentions() (paths []string, isOutput map[string]bool) {
	paths = slices.Concat(s.Mentioned, s.printedPaths())
	isOutput = map[string]bool{}
	sources := slices.Clone(s.Sources)
	for _, name := range s.Mentioned {
		sources = append(sources, s.codeAt(s.expandHome(name))...)
	}
	for i := 0; i < min(len(sources), maxSources); i++ {
		tries := 0
		for _, m := range s.pathsIn(sources[i]) {
			if _, isKnown := isOutput[m.Path]; !isKnown {
				// Code has many fragments and other people's paths, which must not exhaust the
				// limit.
				if tries++; tries > maxPerSource || len(paths) >= maxMentions || !fsutil.Lexists(s.expandHome(m.Path)) {
					continue
				}
				paths = append(paths, m.Path)
				if IsCode(m.Path) {
					sources = slices.Insert(sources, i+1, s.expandHome(m.Path))
				}
			}
			isOutput[m.Path] = isOutput[m.Path] || m.Output()
		}
	}
	return paths, isOutput
}

// printedPaths returns the directories that the output names, or names a model in.
func (s Search) printedPaths() (paths []string) {
	for _, m := range pathref.AbsolutePaths("", s.Output) {
		uncolored, _, _ := strings.Cut(m.Path, "\x1b")
		name := s.expandHome(strings.TrimRight(uncolored, "."))
		if mayBeModel(name) && regular(name) != nil { // the best one may be beside it
			name = path.Dir(name)
		}
		if len(paths) >= maxPerSource || !mayBeOutput(name) || slices.Contains(paths, name) {
			continue
		}
		if info, err := os.Stat(name); err == nil && info.IsDir() {
			paths = append(paths, name)
		}
	}
	return paths
}

// pathsIn returns the paths in a source, and the directories from which it may compute others.
func (s Search) pathsIn(source string) []pathref.PathMention {
	if info, err := os.Stat(source); err == nil && info.IsDir() { // such as a link to an output disk
		return []pathref.PathMention{{Path: source}}
	}
	text := pathref.WithoutComments(sourceText(source))
	all := pathref.AbsolutePaths("", os.Expand(text, func(variable string) string {
		if value := s.Env[variable]; path.IsAbs(value) {
			return value
		}
		return "$" + variable
	}))
	addIfUsed := func(dir string, signs ...string) {
		uses := func(sign string) bool { return strings.Contains(text, sign) }
		if path.IsAbs(dir) && !s.isUnrelated(dir) && slices.ContainsFunc(signs, uses) {
			all = append(all, pathref.PathMention{Path: dir})
		}
	}
	addIfUsed(path.Dir(source), "__file__", "dirname")
	addIfUsed(s.Env["HOME"], "home()", `"~"`, `'~'`, "~/$", "~/{")
	addIfUsed(cmp.Or(s.Env["TMPDIR"], "/tmp"), "gettempdir")
	for _, variable := range slices.Sorted(maps.Keys(s.Env)) {
		addIfUsed(s.Env[variable], `"`+variable+`"`, `'`+variable+`'`)
	}
	return all
}

// codeAt returns the code in a directory, or beside a script, for programs that were not uploaded.
func (s Search) codeAt(dir string) (names []string) {
	if IsCode(dir) {
		dir = path.Dir(dir)
	}
	if s.isUnrelated(dir) {
		return nil
	}
	for i, entry := range entries(dir) {
		if i >= maxListed {
			break
		}
		if IsCode(entry.Name()) {
			names = append(names, path.Join(dir, entry.Name()))
		}
	}
	return names
}

// IsCode reports whether a file is named like a script or a config.
func IsCode(name string) bool { return cmdline.IsScript(name) || cmdline.IsConfig(name) }

func (s Search) expandHome(name string) string {
	if rest, inHome := strings.CutPrefix(name, "~/"); inHome {
		return path.Join("/", s.Env["HOME"], rest)
	}
	return name
}

// sourceText returns the content of a small text file, and "" for anything else.
func sourceText(name string) string {
	if info := regular(name); info == nil || info.Size() > maxSourceBytes {
		return ""
	}
	file, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return ""
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxSourceBytes))
	if err != nil || slices.Contains(text, 0) {
		return ""
	}
	return spec.Decode(text)
}
