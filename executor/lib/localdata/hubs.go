package localdata

import (
	"cmp"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
)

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

// CacheOf returns the directory in which a library keeps its downloads, given a process's variables.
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
	caches := cmp.Or(first("XDG_CACHE_HOME"), filepath.Join(getenv("HOME"), ".cache"))
	face := cmp.Or(first("HF_HOME"), filepath.Join(caches, "huggingface"))
	hub := cmp.Or(first("HF_HUB_CACHE", "HUGGINGFACE_HUB_CACHE"), filepath.Join(face, "hub"))
	switch library {
	case fsm.HubTorch:
		return cmp.Or(first("TORCH_HOME"), filepath.Join(caches, "torch"))
	case Datasets:
		return cmp.Or(first("HF_DATASETS_CACHE"), filepath.Join(face, "datasets"))
	case transformers:
		return cmp.Or(first("TRANSFORMERS_CACHE"), hub)
	case Accelerate:
		return filepath.Join(face, "accelerate")
	case Keras:
		return cmp.Or(first("KERAS_HOME"), filepath.Join(getenv("HOME"), ".keras"))
	}
	return hub
}

// The libraries with caches besides the hubs'. Those of Accelerate and Keras have their settings.
const (
	Accelerate   = "accelerate"
	Datasets     = "datasets"
	Keras        = "keras"
	transformers = "transformers" // it has the layout of Hugging Face's hub
)

// Cache is where a library keeps its downloads for a terminal, and for a run that was submitted from it.
type Cache struct {
	Library  string `json:"library"`
	Terminal string `json:"terminal"`
	Run      string `json:"run"`
}

// Caches returns the caches of the libraries, given a run's spec and its variables on this machine.
func Caches(s *fsm.Spec, env map[string]string) (all []Cache) {
	inRun := func(name string) string { return env[name] }
	inTerminal := func(name string) string {
		if name == "HOME" {
			return cmp.Or(s.Terminal.Home, env[name])
		}
		return cmp.Or(s.Env[name], s.Exported[name])
	}
	for _, library := range []string{fsm.HubTorch, fsm.HubHuggingFace, transformers, Datasets, Accelerate, Keras} {
		c := Cache{library, filepath.Clean(CacheOf(library, inTerminal)), filepath.Clean(CacheOf(library, inRun))}
		isListed := slices.ContainsFunc(all, func(o Cache) bool { return o.Terminal == c.Terminal && o.Run == c.Run })
		if filepath.IsAbs(c.Terminal) && filepath.IsAbs(c.Run) && !isListed {
			all = append(all, c)
		}
	}
	return all
}
