package prepare

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/environment"
)

// Limits on how much of a checkout is read for its inventory.
const (
	maxKitSource = 1 << 20 // bytes per agent
	maxKitFiles  = 5000    // for code, and for other files
)

// Inventory reads the agents, components and files that the checkout offers to configs. It returns
// nil if there is no checkout with agents.
func (k Kit) Inventory() *kitinfo.Inventory {
	if k.Dir == "" {
		return nil
	}
	var paths []string
	for _, pattern := range []string{"agent/*.py", "agent/*/__init__.py", "component/*/*.py", "component/*/*/__init__.py"} {
		found, _ := fs.Glob(os.DirFS(k.Dir), "cvlabkit/"+pattern) // the pattern is valid
		paths = append(paths, found[:min(len(found), maxKitFiles)]...)
	}
	i := kitinfo.ReadInventory(paths, func(name string) string {
		if info, err := os.Stat(filepath.Join(k.Dir, name)); err != nil || !info.Mode().IsRegular() || info.Size() > maxKitSource {
			return ""
		}
		text, _ := os.ReadFile(filepath.Join(k.Dir, name)) // nothing is known of an unreadable agent
		return string(text)
	})
	if i != nil {
		i.Files = k.looseFiles()
	}
	return i
}

// Portable reports whether a copy of the checkout can run on other machines, and returns the
// directory of its environment. That is "" if it uses the system's Python.
func (k Kit) Portable() (dir string, ok bool) {
	dir = filepath.Join(k.Dir, ".venv")
	if len(k.Command) > 0 {
		if len(k.Command) < 2 || !strings.HasPrefix(filepath.Base(k.Command[0]), "python") || filepath.Base(k.Command[1]) != "main.py" {
			return "", false
		}
		dir = filepath.Dir(filepath.Dir(strings.ReplaceAll(k.Command[0], "{kit}", k.Dir)))
	}
	if !environment.Exists(dir) || !filepath.IsAbs(dir) {
		dir = ""
	}
	return dir, k.Dir != "" && fsutil.IsDir(filepath.Join(k.Dir, "cvlabkit"))
}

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
