package ship

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/ui/api"
)

// buildProducts adds the ignored files without which the shipped Python code cannot be imported.
// Compiled extensions, version modules and package metadata are uploaded. Other ignored modules,
// and the ignored contents of editable packages, may be private or large, so they are linked.
// Paths in named are left to Tree.Complete.
func (s *Snapshot) buildProducts(ctx context.Context, editable, named []string) error {
	var installed []string
	for _, dir := range editable {
		if below, ok := Below(s.dir, dir); ok {
			installed = append(installed, below)
		}
	}
	room := int64(api.MaxCode - mostIgnored) // leave space for git's data
	for _, f := range s.Files {
		room -= f.Size
	}
	for _, dir := range s.pythonDirectories() {
		entries, _ := os.ReadDir(s.local(dir)) // git has just listed it
		isPackage := s.has(path.Join(dir, "__init__.py"))
		// Programs write their results below the start directory.
		isInstalled := isPackage && dir != path.Clean(s.start) &&
			slices.ContainsFunc(installed, func(root string) bool { return root == "" || names([]string{dir}, root) })
		for _, e := range entries {
			name := path.Join(dir, e.Name())
			if e.Name() == "build" {
				if err := s.linkTrees(ctx, name); err != nil {
					return err
				}
			}
			info, err := e.Info()
			if err != nil || s.has(name) || names(named, name) {
				continue
			}
			built := isExtension(e.Name()) || e.Name() == "_version.py" || (isPackage && e.Name() == "version.py")
			switch {
			case e.IsDir() && path.Ext(name) == ".egg-info", built && info.Mode().IsRegular() && info.Size() <= min(room, mostIgnored):
				room -= info.Size()
				if err := s.add(ctx, s.dir, name); err != nil {
					return err
				}
			case isLitter(name):
			case built, !e.IsDir() && path.Ext(name) == ".py", isPackage && fsutil.Exists(s.local(name+"/__init__.py")), isInstalled && !isEmpty(s.local(name)):
				s.linkInside(name)
			}
		}
	}
	return nil
}

// pythonDirectories returns the directories that have shipped Python files in or below them.
func (s *Snapshot) pythonDirectories() []string {
	dirs := map[string]bool{}
	for _, f := range s.Files {
		if ext := path.Ext(f.Path); (ext != ".py" && ext != ".pyx") || strings.Contains(f.Path, "build/"+linkTreePrefix) {
			continue
		}
		for dir := path.Dir(f.Path); !dirs[dir]; dir = path.Dir(dir) {
			dirs[dir] = true
		}
	}
	return slices.Sorted(maps.Keys(dirs))
}

func isExtension(name string) bool {
	return strings.HasSuffix(name, ".so") || strings.Contains(name, ".so.")
}

func isEmpty(dir string) bool {
	entries, err := os.ReadDir(dir)
	return err == nil && len(entries) == 0
}

// linkTreePrefix begins the name of the directory of symlinks to the sources that setuptools
// creates for a strict editable install.
const linkTreePrefix = "__editable__."

// linkTrees ships the link trees in a build directory, with their links pointing into the copy.
func (s *Snapshot) linkTrees(ctx context.Context, build string) error {
	trees, _ := fs.Glob(os.DirFS(s.local(build)), linkTreePrefix+"*") // the pattern is valid
	for _, tree := range trees {
		tree = path.Join(build, tree)
		s.remove(func(f api.CodeFile) bool { return names([]string{f.Path}, tree) })
		first := len(s.Files)
		if err := s.add(ctx, s.dir, tree); err != nil {
			return err
		}
		added := slices.Clone(s.Files[first:])
		s.Files = s.Files[:first]
		for _, f := range added {
			if strings.Contains(f.Path, "/__pycache__/") {
				continue
			}
			if source, ok := Below(s.dir, s.local(f.Path)); ok && f.Link != "" && codepath.LeadsOut(f.Path, f.Link) && s.has(source) {
				link, err := filepath.Rel(s.local(path.Dir(f.Path)), s.local(source))
				if err != nil {
					return fmt.Errorf("read the code: %w", err)
				}
				f.Link = filepath.ToSlash(link)
			}
			s.Files = append(s.Files, f)
		}
	}
	return nil
}

// HasCode reports whether the snapshot contains the Python package, module or source directory at
// a local path.
func (s *Snapshot) HasCode(local string) bool {
	name, ok := Below(s.dir, local)
	return ok && slices.ContainsFunc(s.Files, func(f api.CodeFile) bool {
		return path.Base(f.Path) != codepath.EmptyFile && (name == "" || f.Path == name+".py" || names([]string{f.Path}, name))
	})
}
