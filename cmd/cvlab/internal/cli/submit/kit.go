package submit

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
)

// kitCheckout returns the checkout of cvlab-kit that contains the current directory, or "".
func kitCheckout() string {
	for dir := ship.Resolve("."); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if isFile(filepath.Join(dir, "main.py")) && isFile(filepath.Join(dir, "cvlabkit", "core", "creator.py")) {
			return dir
		}
	}
	return ""
}

// kitEnvironment returns the environment in which the user runs a checkout, or "". conda activates
// its base by itself, so a conda environment counts only if it has PyTorch.
func kitEnvironment(checkout string) string {
	conda := os.Getenv("CONDA_PREFIX")
	if found, _ := fs.Glob(os.DirFS(conda), "lib/python*/site-packages/torch"); len(found) == 0 {
		conda = ""
	}
	dirs := []string{os.Getenv("VIRTUAL_ENV"), conda, filepath.Join(ship.Resolve(checkout), ".venv")}
	if conda != "" && isCondaBase(conda) {
		dirs[1], dirs[2] = dirs[2], dirs[1]
	}
	if i := slices.IndexFunc(dirs, func(dir string) bool { return dir != "" && isEnvironment(dir) }); i >= 0 {
		return dirs[i]
	}
	return ""
}

// kitEnvironments returns the environment to snapshot for a config with shipped code, if any.
func kitEnvironments(f *submitFlags, h submittedCommand, code string) []string {
	if !h.kit || code == "" || h.environment != "" || f.noSnapshot {
		return nil
	}
	dir := kitEnvironment(code)
	if dir == "" {
		return nil
	}
	return []string{dir}
}
