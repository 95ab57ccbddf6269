package prepare

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/spec"
)

// Limits on how much of a checkout is read for its inventory.
const (
	maxKitSources = 5000    // for agents and for components
	maxKitSource  = 1 << 20 // bytes per agent
	maxKitFiles   = 5000    // non-code files
)

// Inventory reads the agents, components and files that the checkout offers to configs. It returns
// nil if there is no checkout with agents.
func (k Kit) Inventory() *spec.Inventory {
	if k.Dir == "" {
		return nil
	}
	i := &spec.Inventory{Agents: map[string]spec.Agent{}, Components: map[string][]string{}}
	for _, file := range sources(filepath.Join(k.Dir, "cvlabkit", "agent", "*.py")) {
		if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
			continue
		} else if info.Size() > maxKitSource {
			i.Agents[moduleOf(file)] = spec.Agent{}
			continue
		}
		if text, err := os.ReadFile(file); err == nil {
			i.Agents[moduleOf(file)] = spec.ReadAgent(string(text))
		}
	}
	for _, dir := range packages(filepath.Join(k.Dir, "cvlabkit", "agent")) {
		i.Agents[filepath.Base(dir)] = spec.Agent{}
	}
	if len(i.Agents) == 0 {
		return nil
	}
	for _, file := range sources(filepath.Join(k.Dir, "cvlabkit", "component", "*", "*.py")) {
		if category := filepath.Base(filepath.Dir(file)); category != "base" {
			i.Components[category] = append(i.Components[category], moduleOf(file))
		}
	}
	for _, file := range packages(filepath.Join(k.Dir, "cvlabkit", "component", "*")) {
		category := filepath.Base(filepath.Dir(file))
		i.Components[category] = append(i.Components[category], filepath.Base(file))
		slices.Sort(i.Components[category])
	}
	i.Files = k.looseFiles()
	return i
}

// sources returns the sorted module files that match a pattern.
func sources(pattern string) []string {
	files, _ := filepath.Glob(pattern) // the pattern is valid
	files = slices.DeleteFunc(files, func(f string) bool { return strings.HasPrefix(filepath.Base(f), "_") })
	return files[:min(len(files), maxKitSources)]
}

// packages returns the Python packages in the directories that match a pattern. The kit imports
// them like modules.
func packages(pattern string) []string {
	files, _ := filepath.Glob(filepath.Join(pattern, "*", "__init__.py")) // the pattern is valid
	for i, file := range files {
		files[i] = filepath.Dir(file)
	}
	return files[:min(len(files), maxKitSources)]
}

func moduleOf(file string) string { return strings.TrimSuffix(filepath.Base(file), ".py") }

// looseFiles returns the checkout's files other than code and data, as relative paths. A config
// that refers to one works in the checkout but not in a run.
func (k Kit) looseFiles() []string {
	var files []string
	_ = filepath.WalkDir(k.Dir, func(path string, d fs.DirEntry, err error) error {
		below, _ := filepath.Rel(k.Dir, path)
		switch name := d.Name(); {
		case len(files) >= maxKitFiles:
			return fs.SkipAll
		case err != nil:
			return nil // a config cannot use an unreadable file either
		case d.IsDir() && below != "." && (strings.HasPrefix(name, ".") || slices.Contains([]string{"data", "cvlabkit", "web_helper", "docs", "node_modules", "__pycache__"}, name)):
			return fs.SkipDir
		case d.Type().IsRegular() && strings.Contains(below, "/") && !strings.HasSuffix(name, ".py"):
			files = append(files, filepath.ToSlash(below))
		}
		return nil
	})
	slices.Sort(files)
	return files
}
