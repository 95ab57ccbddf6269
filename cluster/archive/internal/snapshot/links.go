package snapshot

import (
	"fmt"
	"maps"
	"path"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// maxLinks is how many symbolic links one path may lead through.
const maxLinks = 16

// linkTarget returns the path in a run that a link points to. An absolute target counts if it leads
// through the run's directory, wherever the job saw that directory.
func linkTarget(run runs.Ref, name, target string) (to string, inside bool) {
	if !path.IsAbs(target) {
		to = path.Join(path.Dir(name), target)
		return to, store.ValidPath(to)
	}
	for _, dir := range []string{"work", strconv.Itoa(run.Attempt)} {
		if _, to, found := strings.Cut(path.Clean(target), fmt.Sprintf("/runs/%d/%s/", run.Experiment, dir)); found {
			return to, store.ValidPath(to)
		}
	}
	return "", false
}

// Resolve replaces the links in a path by their targets. It works on names only, and the result is
// opened like any other path, so the kernel never follows a link of the job. A link that leaves the
// run returns runs.ErrNotRegular.
func Resolve(run runs.Ref, name string, readlink func(string) string) (string, error) {
	for range maxLinks {
		link := name
		target := readlink(name)
		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) { // the outermost link comes first
			if t := readlink(dir); t != "" {
				link = dir
				target = t
			}
		}
		if target == "" {
			return name, nil
		}
		to, inside := linkTarget(run, link, target)
		if !inside || subpath.Within(to, runs.Records) {
			break
		}
		name = to + name[len(link):]
	}
	return "", runs.ErrNotRegular
}

// Readlink returns the target of a link, or "".
func (s Shape) Readlink(name string) string { return s.Links[name] }

// Links describes the links of a copy whose targets are in it.
func (s *Snapshot) Links(files map[string]runs.File) (links []runs.Link) {
	for name := range s.Shape.Links {
		to, err := Resolve(s.Run, name, s.Shape.Readlink)
		f, isFile := files[to]
		if _, isDir := s.Shape.Dirs[to]; err == nil && (isFile || isDir) {
			f.Path = name
			links = append(links, runs.Link{File: f, Target: to, Dir: !isFile})
		}
	}
	return links
}

// Without returns a copy that lacks the selected links and directories.
func (s Shape) Without(drop func(name string) bool) Shape {
	out := Shape{maps.Clone(s.Links), maps.Clone(s.Dirs), s.Environments, s.Layers}
	maps.DeleteFunc(out.Links, func(name, _ string) bool { return drop(name) })
	maps.DeleteFunc(out.Dirs, func(name string, _ DirInfo) bool { return drop(name) })
	return out
}

// InEnvironment reports whether restoring a path would leave a part of an environment.
func (s Shape) InEnvironment(name string) bool {
	for root, own := range s.Environments {
		if own && subpath.Within(name, root) {
			return true
		}
	}
	return false
}
