// Package ship takes the snapshot of a working tree that is uploaded with a submission.
package ship

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/ui/api"
)

// Snapshot is a working tree as it is shipped: the code files, plus everything else a run needs to
// see the directory as it is locally.
type Snapshot struct {
	api.CodeSnapshot
	dir string
	// start is Tree.Start.
	start string
	// made is a directory of generated files that are not in the tree, under their shipped paths.
	made string
	// replaced holds the paths of the tree's files that are shipped from made instead.
	replaced map[string]bool
	// Notes describe files that differ in a run.
	Notes []string
	// Named lists the paths that are shipped only because something names them, relative to the
	// start directory.
	Named []string
	// TooFar lists existing paths that something names, relative to the start directory, and that runs
	// cannot follow.
	TooFar []string
	// withheld lists the files that are not shipped because they contain credentials.
	withheld []string
	// registered maps the directories that are datasets to whether they would otherwise be shipped.
	registered map[string]bool
	// linked holds the arguments of linkInside.
	linked map[string]bool
	// targets maps the shipped symlinks that lead out of the tree to their targets.
	targets map[string]string
	// ignored lists the ignored paths that are not linked, and included holds the ignored files that
	// are shipped.
	ignored  []string
	included map[string]bool
	// room is how many bytes Include may still add.
	room      int64
	onMachine bool
	// paths holds the paths of Files[:indexed], and their directories.
	paths   map[string]bool
	indexed int
}

// Tree describes what to ship.
type Tree struct {
	// Dir is the root of the tree.
	Dir string
	// Start is the subdirectory of Dir in which the command starts, with slashes; "" for Dir
	// itself.
	Start string
	// Mentioned holds the run's arguments. Their paths are relative to Start.
	Mentioned []string
	// With lists ignored paths to include, relative to Start.
	With []string
	// Editable lists the absolute paths from which the run's Python environment imports source
	// code.
	Editable []string
	// FormerRoots are paths of an earlier version of the tree, which the command may contain.
	FormerRoots []string
	// FormerFiles are the files of that version. Those that still exist are included even if Git
	// ignores them.
	FormerFiles []api.CodeFile
	// Datasets are the absolute paths of registered datasets, which are not uploaded.
	Datasets []string
	// OnMachine is set if this computer is part of the cluster, so that linked data can follow a run.
	OnMachine bool
	// Complete, if set, adds the ignored files that the program needs.
	Complete func(*Snapshot)
}

// Take reads a tree.
func Take(ctx context.Context, t Tree) (*Snapshot, error) {
	dir, err := filepath.Abs(t.Dir)
	if err != nil {
		return nil, fmt.Errorf("read the code: %w", err)
	}
	s := &Snapshot{dir: dir, start: t.Start, onMachine: t.OnMachine, linked: map[string]bool{}, targets: map[string]string{}, included: map[string]bool{}}
	mentioned := s.fromRoot(t.Mentioned)
	with := s.fromRoot(t.With)
	named := slices.Concat(mentioned, with)
	s.CodeSnapshot, err = readWorktree(ctx, t.Dir, func(files []string) []string {
		return s.withoutDatasets(s.withFormer(files, t.FormerFiles), t.Datasets, with)
	})
	if err != nil {
		return nil, err
	}
	if err := s.ignoredStart(ctx); err != nil {
		return nil, err
	}
	s.links()
	s.pointers()
	s.recordOrigin(t)
	above := s.referencesAbove(t.Mentioned)
	if err := s.buildProducts(ctx, t.Editable, named); err != nil {
		return nil, err
	}
	if err := s.leftOut(ctx, mentioned, with); err != nil {
		return nil, err
	}
	s.linkDatasets()
	s.withhold(named)
	s.beside(above)
	if err := s.emptyDirectories(ctx); err != nil {
		return nil, err
	}
	if t.Complete != nil {
		s.measureRoom()
		t.Complete(s)
	}
	if s.made, err = os.MkdirTemp("", "cvlab-git-"); err != nil {
		return nil, fmt.Errorf("read the code: %w", err)
	}
	if err := s.convertScripts(ctx, t.Mentioned); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if err := s.repository(ctx); err != nil {
		s.note("git will not work inside the run (%v); use CVLAB_GIT_COMMIT to identify the commit", err)
	}
	slices.SortFunc(s.Files, func(a, b api.CodeFile) int { return strings.Compare(a.Path, b.Path) })
	if err := fits(s.Files); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Close removes the snapshot's temporary files.
func (s *Snapshot) Close() error { return os.RemoveAll(s.made) }

// Open opens one of the snapshot's files.
func (s *Snapshot) Open(f api.CodeFile) (*os.File, error) {
	if path.Base(f.Path) == codepath.EmptyFile {
		return os.Open(os.DevNull)
	}
	from := s.dir
	if strings.HasPrefix(f.Path, codepath.GitDir+"/") || s.replaced[f.Path] {
		from = s.made
	}
	if s.included[f.Path] && from == s.dir {
		return os.Open(s.local(f.Path)) // it may lie behind an ignored symlink
	}
	root, err := os.OpenRoot(from)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return root.Open(filepath.FromSlash(f.Path))
}

func (s *Snapshot) note(format string, args ...any) {
	s.Notes = append(s.Notes, fmt.Sprintf(format, args...))
}

// has reports whether anything is shipped or linked at or below a path.
func (s *Snapshot) has(name string) bool {
	if s.paths == nil {
		s.paths = map[string]bool{}
		s.indexed = 0
	}
	for ; s.indexed < len(s.Files); s.indexed++ {
		at := strings.TrimPrefix(s.Files[s.indexed].Path, codepath.InsideDir+"/")
		for ; at != "." && !s.paths[at]; at = path.Dir(at) {
			s.paths[at] = true
		}
	}
	return s.paths[name]
}

// remove drops the files that match.
func (s *Snapshot) remove(match func(api.CodeFile) bool) {
	s.Files = slices.DeleteFunc(s.Files, match)
	s.paths = nil
}

// local returns the local path of a path in the tree.
func (s *Snapshot) local(name string) string { return filepath.Join(s.dir, filepath.FromSlash(name)) }

// linkInside makes runs read a path of the tree from its original location.
func (s *Snapshot) linkInside(name string) {
	s.linked[name] = true
	s.link(path.Join(codepath.InsideDir, name), filepath.ToSlash(s.local(name)))
}

// behindLink reports whether a path is at or below one that linkInside has linked. Git lists the
// entries of a directory too if it is ignored only because they all are.
func (s *Snapshot) behindLink(name string) bool {
	for ; name != "." && name != "/"; name = path.Dir(name) {
		if s.linked[name] {
			return true
		}
	}
	return false
}

func (s *Snapshot) link(name, to string) {
	s.Files = append(s.Files, api.CodeFile{Path: name, Link: OnMachines(to)})
}

// links rewrites symlinks that point outside the tree so that they resolve from a run's copy, and
// adds a note for each broken one.
func (s *Snapshot) links() {
	for i := range s.Files {
		f := &s.Files[i]
		if f.Link == "" {
			continue
		}
		if !path.IsAbs(f.Link) && codepath.LeadsOut(f.Path, f.Link) {
			f.Link = filepath.ToSlash(filepath.Join(s.dir, filepath.FromSlash(path.Dir(f.Path)), filepath.FromSlash(f.Link)))
		}
		if codepath.LeadsOut(f.Path, f.Link) {
			s.targets[f.Path] = OnMachines(f.Link)
		}
		if _, err := os.Stat(filepath.Join(s.dir, filepath.FromSlash(f.Path))); err != nil {
			s.note("%s is a broken symlink", f.Path)
		}
	}
}

// pointerSize is an upper bound on the size of a Git LFS pointer.
const pointerSize = 1024

// pointers adds a note for each file that is only a Git LFS pointer.
func (s *Snapshot) pointers() {
	for _, f := range s.Files {
		if f.Link != "" || f.Size > pointerSize || f.Size == 0 {
			continue
		}
		text, err := os.ReadFile(filepath.Join(s.dir, filepath.FromSlash(f.Path)))
		if err == nil && strings.HasPrefix(string(text), "version https://git-lfs.github.com/spec/") {
			s.note("%s is a Git LFS pointer, not the actual file; download it with: git lfs pull", f.Path)
		}
	}
}

// List joins the first names for a note, and counts the rest.
func List(names []string) string {
	if n := len(names); n > maxNoted {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNoted], ", "), n-maxNoted)
	}
	return strings.Join(names, ", ")
}

// maxNoted is the maximum number of names in a note.
const maxNoted = 5

// add adds a file, or all files of a directory, under root, except those that are already shipped.
func (s *Snapshot) add(ctx context.Context, root, name string) error {
	return filepath.WalkDir(filepath.Join(root, filepath.FromSlash(name)), func(at string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		below, err := filepath.Rel(root, at)
		if err != nil || s.has(filepath.ToSlash(below)) {
			return err
		}
		f, err := lookAt(root, filepath.ToSlash(below))
		if err == nil {
			err = sumFile(ctx, root, &f)
		}
		if err != nil {
			return fmt.Errorf("read the code: %w", err)
		}
		s.Files = append(s.Files, f)
		return nil
	})
}

// names reports whether one of words refers to the path name or to something below it.
func names(words []string, name string) bool {
	return slices.ContainsFunc(words, func(w string) bool {
		w = path.Clean(filepath.ToSlash(w))
		return subpath.Within(w, name)
	})
}

// isLitter reports whether a Git-ignored file is one that no run needs.
func isLitter(name string) bool {
	base := path.Base(name)
	return slices.Contains(unwanted(), base) || inPixi(name) || strings.HasSuffix(base, ".pyc") || strings.HasSuffix(base, ".egg-info") || base == ".git" || base == ".cvlab"
}

// emptyFile returns the placeholder that represents an empty directory.
func emptyFile(dir string) api.CodeFile {
	const sha256OfNothing = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	return api.CodeFile{Path: path.Join(dir, codepath.EmptyFile), SHA256: sha256OfNothing}
}

// emptyDirectories ships the empty directories that are neither tracked nor ignored.
func (s *Snapshot) emptyDirectories(ctx context.Context) error {
	entries, err := listDirectories(ctx, s.dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if name, isDir := strings.CutSuffix(entry, "/"); isDir {
			s.emptyBelow(name)
		}
	}
	return nil
}

func (s *Snapshot) emptyBelow(name string) {
	entries, err := os.ReadDir(filepath.Join(s.dir, filepath.FromSlash(name)))
	if err != nil || isLitter(name) {
		return
	}
	for _, e := range entries {
		if e.IsDir() {
			s.emptyBelow(path.Join(name, e.Name()))
		}
	}
	if len(entries) == 0 && !s.has(name) {
		s.Files = append(s.Files, emptyFile(name))
	}
}

// listDirectories lists untracked paths, with each directory as one entry that ends in a slash. It
// returns nil if Git is not installed.
func listDirectories(ctx context.Context, dir string, args ...string) ([]string, error) {
	args = append([]string{"ls-files", "-z", "--others", "--exclude-standard", "--directory"}, args...)
	listed, err := ask(ctx, dir, args...)
	if errors.Is(err, errNoRepository) {
		listed, err = askPlain(ctx, dir, args...)
	}
	if errors.Is(err, exec.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(strings.Split(listed, "\x00"), func(name string) bool { return name == "" }), nil
}
