// Package localdata recognizes what a directory on this machine contains: data, or a library's
// cache of pretrained weights. It reads only a few entries, however large the directory is.
package localdata

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// maxEntries is how many entries of one directory are examined.
	maxEntries = 1000
	// maxDirs is how many directories Holds opens before it assumes that there is data.
	maxDirs = 200
)

// Holds reports whether dir is a readable directory with a data file in or below it. Empty
// directories, such as old mount points, and the placeholders of a checkout are not data. A
// file holds data itself.
func Holds(dir string) bool {
	if info, err := os.Stat(dir); err == nil && info.Mode().IsRegular() {
		return true
	}
	pending := []string{dir}
	for opened := 0; len(pending) > 0; opened++ {
		if opened == maxDirs {
			return true
		}
		at := pending[len(pending)-1]
		pending = pending[:len(pending)-1]
		for _, e := range Entries(at) {
			name := filepath.Join(at, e.Name())
			kind := e.Type()
			if kind == fs.ModeSymlink {
				info, err := os.Stat(name)
				if err != nil {
					continue
				}
				kind = info.Mode().Type()
			}
			switch {
			case IsPlaceholder(e.Name()):
			case kind == fs.ModeDir:
				pending = append(pending, name)
			case kind.IsRegular():
				return true
			}
		}
	}
	return false
}

// IsPlaceholder reports whether an entry of a data directory is hidden or only describes it.
func IsPlaceholder(name string) bool {
	return strings.HasPrefix(name, ".") || strings.HasPrefix(strings.ToUpper(name), "README") || name == "__pycache__"
}

// Entries returns the first entries of a directory, sorted, or nil if it cannot be read.
func Entries(dir string) []fs.DirEntry {
	f, err := os.Open(dir + string(filepath.Separator) + ".") // a pipe would block
	if err != nil {
		return nil
	}
	defer f.Close()
	entries, _ := f.ReadDir(maxEntries) // use what could be read
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries
}

// Hub describes a directory that is a library's cache of pretrained weights, or a part of one.
type Hub struct {
	// Library is fsm.HubHuggingFace or fsm.HubTorch, and empty for other directories.
	Library string
	// The subdirectory From belongs at To in the library's cache, which is $HF_HUB_CACHE or
	// $TORCH_HOME. Either may be ".".
	From, To string
}

// HubOf examines dir, which has the content of the directory at the path original.
func HubOf(dir, original string) Hub {
	has := func(name string) bool {
		info, err := os.Stat(filepath.Join(dir, name))
		return err == nil && info.IsDir()
	}
	hasRepo := func(name string) bool {
		return slices.ContainsFunc(Entries(filepath.Join(dir, name)), func(e fs.DirEntry) bool {
			return RepoID(e.Name()) != "" && has(path.Join(name, e.Name(), "snapshots"))
		})
	}
	base, parent := path.Base(original), path.Base(path.Dir(original))
	_, noHubconf := os.Stat(filepath.Join(dir, "hubconf.py"))
	switch {
	case RepoID(base) != "" && has("snapshots"):
		return Hub{fsm.HubHuggingFace, ".", base}
	case hasRepo("."):
		return Hub{fsm.HubHuggingFace, ".", "."}
	case hasRepo("hub"):
		return Hub{fsm.HubHuggingFace, "hub", "."}
	case has("hub/checkpoints"), base == "torch" && has("hub"):
		return Hub{fsm.HubTorch, "hub", "hub"}
	case base == "hub" && (parent == "torch" || has("checkpoints")):
		return Hub{fsm.HubTorch, ".", "hub"}
	case parent == "hub" && (base == "checkpoints" || noHubconf == nil):
		return Hub{fsm.HubTorch, ".", "hub/" + base}
	}
	return Hub{}
}

// RepoID returns the ID, such as "org/name", of a directory in a Hugging Face cache, or "" if the
// name is not that of a repository.
func RepoID(name string) string {
	kind, id, _ := strings.Cut(name, "--")
	if kind != "models" && kind != "datasets" && kind != "spaces" {
		return ""
	}
	return strings.ReplaceAll(id, "--", "/")
}

// CacheOf returns the directory in which a library keeps weights, given a process's variables.
func CacheOf(library string, getenv func(string) string) string {
	first := func(names ...string) string {
		for _, name := range names {
			if dir := getenv(name); dir != "" {
				if rest, ok := strings.CutPrefix(dir, "~/"); ok {
					return filepath.Join(getenv("HOME"), rest)
				}
				return dir
			}
		}
		return ""
	}
	caches := first("XDG_CACHE_HOME")
	if caches == "" {
		caches = filepath.Join(getenv("HOME"), ".cache")
	}
	switch hub, home, torch := first("HF_HUB_CACHE", "HUGGINGFACE_HUB_CACHE"), first("HF_HOME"), first("TORCH_HOME"); {
	case library == fsm.HubTorch && torch != "":
		return torch
	case library == fsm.HubTorch:
		return filepath.Join(caches, "torch")
	case hub != "":
		return hub
	case home != "":
		return filepath.Join(home, "hub")
	}
	return filepath.Join(caches, "huggingface", "hub")
}

// Provide creates a directory of a submission if it is missing and named for data, because runs fill
// such a one. Anything else must exist, or a run would silently do without it.
func Provide(d fsm.Directory) error {
	_, err := os.Stat(d.Path)
	if errors.Is(err, fs.ErrNotExist) && !d.File && codepath.IsDataName(path.Base(d.Path)) {
		_ = os.Mkdir(d.Path, 0o755) // another run may have been faster
		_, err = os.Stat(d.Path)
	}
	if err != nil {
		return message.Err("terminal.missing", "error", err.Error())
	}
	return nil
}
