// Package codepath gives the paths in a tree of shipped code their meaning, on which the CLI and
// the machines must agree.
package codepath

import (
	"path"
	"strings"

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
	// InsideDir holds links to paths in the tree that are not shipped, such as its data.
	InsideDir = ".cvlab/inside"
	// OriginDir holds links that record where the tree was taken; see pathref.Origin. They do not
	// appear in a run's copy.
	OriginDir = ".cvlab/origin"
)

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
