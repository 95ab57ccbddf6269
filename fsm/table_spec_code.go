package fsm

import (
	"path"
	"strings"
)

// Names in a tree of shipped code. The command line puts them there, and each machine makes of them what a run finds.
const (
	// CodeEmptyFile stands for a directory without files.
	CodeEmptyFile = ".cvlab-empty"
	// CodeGitDir has what becomes .git in a run's copy.
	CodeGitDir = ".cvlab/git"
	// CodeBesideDir has links to what lies beside the tree, where a run's copy gets it too.
	CodeBesideDir = ".cvlab/beside"
	// CodeInsideDir has links to what lies in the tree but is not shipped, such as its data.
	CodeInsideDir = ".cvlab/inside"
)

// LeadsOut says whether a link of a tree points out of it. Both paths have slashes.
func LeadsOut(file, link string) bool {
	to := path.Join(path.Dir(file), link)
	return path.IsAbs(link) || to == ".." || strings.HasPrefix(to, "../")
}

// IsDataName says whether programs look for their data in a directory of that name.
func IsDataName(name string) bool {
	switch strings.ToLower(name) {
	case "data", "dataset", "datasets":
		return true
	}
	return false
}
