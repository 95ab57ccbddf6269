package spec

import (
	"maps"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
)

// PathsOf returns the absolute paths in a spec's command, script, config and variables.
func PathsOf(s *fsm.Spec) []pathref.PathMention {
	all := pathref.InWords(s.Command)
	all = append(all, pathref.AbsolutePaths("", pathref.WithoutComments(s.Script))...)
	if root, err := yamldoc.Load(s.Config); err == nil {
		all = appendPaths(all, "", root)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		if !namesProgramFiles().MatchString(name) {
			all = append(all, pathref.AbsolutePaths(name+"=", s.Env[name])...)
		}
	}
	return all
}

// namesProgramFiles matches the variables that locate programs, libraries and their caches.
var namesProgramFiles = lazyregexp.New(`^(PATH|PYTHON.*|LD_.*|LIBRARY_PATH|CPATH|HOME|XDG_.*|UV_.*|PIP_.*|CONDA_.*|VIRTUAL_ENV|HF_.*|(CUDA|TORCH|JAVA)_(HOME|PATH))$`)

// appendPaths appends the paths in the values of a config. Of the cvlab: block only the command
// counts; PathsOf finds its script and variables in the spec.
func appendPaths(all []pathref.PathMention, key string, v *yamldoc.Value) []pathref.PathMention {
	if v.IsScalar() {
		return append(all, pathref.AbsolutePaths(key, v.Text)...)
	}
	for _, item := range v.Items {
		all = appendPaths(all, key, item)
		if strings.HasPrefix(item.Text, "-") { // a list of arguments
			key = item.Text + " "
		}
	}
	for _, p := range v.Pairs {
		if key != blockKey+": " || p.Key.Value == "command" || p.Key.Value == searchKey {
			all = appendPaths(all, p.Key.Value+": ", p.Val)
		}
	}
	return all
}

// Outputs returns the absolute paths to which a spec probably writes its results. It is narrower
// than pathref.IsOutput, which also covers caches and checkpoints that may only be read.
func Outputs(s *fsm.Spec) (paths []string) {
	for _, name := range outputReadings(s) {
		shorter := slices.IndexFunc(paths, func(p string) bool { return strings.HasPrefix(name, p+" ") })
		switch {
		case shorter < 0:
			paths = append(paths, name)
		case slices.Contains(s.Command, name):
			paths[shorter] = name
		}
	}
	return paths
}

// outputReadings is like Outputs, but has both readings of a path that may contain spaces.
func outputReadings(s *fsm.Spec) (paths []string) {
	for _, m := range PathsOf(s) {
		isSpecial := subpath.Within(m.Path, "/dev") || subpath.Within(m.Path, "/proc")
		if m.Result() && !isSpecial && !slices.Contains(paths, m.Path) {
			paths = append(paths, m.Path)
		}
	}
	return paths
}

// OutputsOf is like Outputs for one experiment, with its values in place of their placeholders. It
// has both readings of a path that may contain spaces, since a machine can tell which one exists.
func OutputsOf(s *fsm.Spec, ordinal int) []string {
	own := *s
	if argv, err := Argv(s, ordinal, ""); err == nil && len(argv) > 0 {
		own.Command = argv
		own.Shell = ""
		if len(s.Axes) > 0 || s.Search != nil { // the config also has the paths of the others
			own.Config = ""
		}
	}
	return outputReadings(&own)
}
