package ship

import (
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
	"github.com/deveronica/cvlab/ui/api"
)

// Repository returns the root of the Git working tree that contains dir, or "" if there is none or
// if it is too broad to ship, as with a home directory that tracks dotfiles.
func Repository(ctx context.Context, dir string) string {
	top, err := ask(ctx, dir, "rev-parse", "--show-toplevel")
	top = filepath.FromSlash(strings.TrimSuffix(top, "\n"))
	if err != nil || top == "" || TooBroad(top) {
		return ""
	}
	return Resolve(top)
}

// Ignored reports whether a file is in a Git repository that ignores it.
func Ignored(ctx context.Context, file string) bool {
	_, err := ask(ctx, filepath.Dir(file), "check-ignore", "-q", "--", "./"+filepath.Base(file))
	return err == nil
}

// TooBroad reports whether dir is or contains the home or temporary directory, or is a top-level
// directory such as /mnt. Such a directory holds more than one project.
func TooBroad(dir string) bool {
	dir = Resolve(dir)
	home, _ := os.UserHomeDir() // an empty path is below nothing
	_, hasHome := Below(dir, home)
	_, hasTemp := Below(dir, os.TempDir())
	_, err := os.Stat(filepath.Join(dir, ".git"))
	return hasHome || (err != nil && (hasTemp || filepath.Dir(filepath.Dir(dir)) == filepath.Dir(dir)))
}

// Resolve returns the absolute path of name without symlinks, as far as it exists.
func Resolve(name string) string {
	resolved, _ := fsutil.Resolve(name) // name itself if there is no working directory
	return resolved
}

// Below returns the slash-separated path of name relative to dir, or "" for dir itself. It returns
// false if name is outside dir.
func Below(dir, name string) (string, bool) {
	below, err := filepath.Rel(Resolve(dir), Resolve(name))
	if name == "" || err != nil || !filepath.IsLocal(below) {
		return "", false
	}
	if below == "." {
		return "", true
	}
	return filepath.ToSlash(below), true
}

// OriginOf returns the origin that a snapshot records.
func OriginOf(s api.CodeSnapshot) pathref.Origin {
	return pathref.ReadOrigin(s.Files, func(f api.CodeFile) (string, string) { return f.Path, f.Link })
}

// recordOrigin stores the start directory, and every spelling of the root that the command or the
// environment uses.
func (s *Snapshot) recordOrigin(t Tree) {
	s.remove(func(f api.CodeFile) bool { return path.Dir(f.Path) == codepath.OriginDir })
	root := Resolve(s.dir)
	roots := append([]string{root}, t.FormerRoots...)
	if outer := os.Getenv("CVLAB_CODE_ROOT"); outer != "" && Resolve(outer) == root { // submitted by a run
		roots = append(roots, strings.Split(os.Getenv("CVLAB_CODE_ORIGIN"), "\n")...)
	}
	cwd, _ := os.Getwd() // an empty path is skipped
	seen := map[string]bool{}
	for _, at := range slices.Concat([]string{s.dir, cwd}, t.Editable, t.Mentioned) {
		for at = filepath.Clean(at); filepath.IsAbs(at) && !seen[at]; at = filepath.Dir(at) {
			seen[at] = true
			if resolved, err := filepath.EvalSymlinks(at); err == nil && resolved == root {
				roots = append(roots, at)
			}
		}
	}
	o := pathref.Origin{Start: s.start}
	home, _ := os.UserHomeDir()
	for _, at := range roots {
		at = filepath.ToSlash(at)
		if at != "" && len(o.Roots) < pathref.MaxRoots && !slices.Contains(o.Roots, at) {
			o.Roots = append(o.Roots, at)
		}
		if home != "" && strings.HasPrefix(at, filepath.ToSlash(home)+"/") {
			o.Home = filepath.ToSlash(home)
		}
	}
	for name, to := range o.Links() {
		s.link(name, to)
	}
}

// fromRoot converts paths relative to the start directory to paths relative to the root.
func (s *Snapshot) fromRoot(words []string) []string {
	all := make([]string, len(words))
	for i, word := range words {
		all[i] = word
		if !filepath.IsAbs(word) {
			all[i] = path.Join(s.start, filepath.ToSlash(word))
		}
	}
	return all
}

// ignoredStart ships the scripts in a start directory that Git ignores, and links its data. The
// directory must not become a link to the original.
func (s *Snapshot) ignoredStart(ctx context.Context) error {
	if s.start == "" || s.has(s.start) || !Ignored(ctx, s.local(s.start)) {
		return nil
	}
	entries, err := os.ReadDir(s.local(s.start))
	if err != nil {
		return fmt.Errorf("read the code: %w", err)
	}
	s.Files = append(s.Files, emptyFile(s.start))
	for _, e := range entries {
		name := path.Join(s.start, e.Name())
		info, err := e.Info()
		switch {
		case err != nil:
		case info.Mode().IsRegular() && info.Size() <= mostIgnored && cmdline.IsScript(name):
			if err := s.add(ctx, s.dir, name); err != nil {
				return err
			}
		case codepath.IsDataName(e.Name()):
			s.linkInside(name)
		}
	}
	return nil
}
