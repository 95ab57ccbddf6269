// Package codepath gives the paths in a tree of shipped code their meaning, on which the CLI and
// the machines must agree.
package codepath

import (
	"path"
	"strings"
	"unicode"

	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// Reserved names in a tree of shipped code. The CLI adds them, and each machine turns them into the
// files that a run sees.
const (
	// List is the file that lists the others, and says from which commit they come. Links that lead
	// out of the tree are only there.
	List = ".cvlab/code.json"
	// EmptyFile is the placeholder in an empty directory.
	EmptyFile = ".cvlab-empty"
	// GitDir becomes .git in a run's copy.
	GitDir = ".cvlab/git"
	// BesideDir holds links to siblings of the tree, which also appear next to a run's copy.
	BesideDir = ".cvlab/beside"
	// AboveDir is like BesideDir for the siblings of the tree's parent.
	AboveDir = ".cvlab/above"
	// InsideDir holds links to paths in the tree that are not shipped, such as its data.
	InsideDir = ".cvlab/inside"
	// OriginDir holds links that record where the tree was taken; see pathref.Origin. They do not
	// appear in a run's copy.
	OriginDir = ".cvlab/origin"
)

// Linked returns the path, relative to the tree, at which a run gets a link of InsideDir, BesideDir or
// AboveDir. For other files it returns their own path and false.
func Linked(file string) (string, bool) {
	for _, kind := range [][2]string{{InsideDir, ""}, {BesideDir, "../"}, {AboveDir, "../../"}} {
		if name, ok := strings.CutPrefix(file, kind[0]+"/"); ok {
			return kind[1] + name, true
		}
	}
	return file, false
}

// MayBeAbove reports whether AboveDir can have a name. The others are those of an experiment's
// attempts, beside which the links lie.
func MayBeAbove(name string) bool {
	startsWithLetter := strings.IndexFunc(name, unicode.IsLetter) == 0
	return startsWithLetter && !strings.Contains(name, "/") && name != "work" && !strings.HasPrefix(name, "state-")
}

// LeadsOut reports whether a symlink points outside its tree. Both paths are slash-separated.
func LeadsOut(file, link string) bool {
	to := path.Join(path.Dir(file), link)
	return path.IsAbs(link) || subpath.Within(to, "..")
}

// IsDataName reports whether name is a conventional name for a data directory.
func IsDataName(name string) bool {
	switch strings.ToLower(name) {
	case "data", "dataset", "datasets":
		return true
	}
	return false
}
