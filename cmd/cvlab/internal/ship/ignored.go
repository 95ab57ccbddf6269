package ship

import (
	"context"
	"errors"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/ui/api"
)

// This file handles the paths that Git ignores. Its exported methods serve Tree.Complete, and take
// and return absolute paths on this computer.

const (
	// mostIgnored is the maximum size of an ignored file that is copied if it could follow as data.
	mostIgnored = 100 << 20
	// mostIncluded limits the total of such copies, since every submission hashes them.
	mostIncluded = 256 << 20
)

// leftOut ships the ignored paths in with, and links ignored data directories. Other directories
// are shipped empty, since programs write results into them.
func (s *Snapshot) leftOut(ctx context.Context, mentioned, with []string) error {
	entries, err := listDirectories(ctx, s.dir, "--ignored")
	if err != nil {
		return err
	}
	if err := s.addAsked(ctx, with); err != nil {
		return err
	}
	s.linkPlaceholders(ctx, entries)
	inData := s.ignoredData(entries)
	listed := map[string]bool{}
	for _, entry := range entries {
		name, isDir := strings.CutSuffix(entry, "/")
		isUnusedLitter := isLitter(name) && !names(mentioned, name)
		if name == "" || isUnusedLitter || s.inDataset(name) || s.behindLink(name) {
			continue
		}
		info, err := os.Stat(s.local(name))
		if err != nil {
			continue
		}
		isData := info.IsDir() && codepath.IsDataName(path.Base(name)) && !subpath.Within(s.start, name)
		if isData || inData[name] || isLitter(name) {
			s.linkAround(name)
			continue
		}
		if isDir && !s.has(name) {
			s.Files = append(s.Files, emptyFile(name))
		}
		listed[name] = true
		if !listed[path.Dir(name)] {
			s.ignored = append(s.ignored, name)
		}
	}
	return nil
}

// addAsked ships the paths in with, whatever their size.
func (s *Snapshot) addAsked(ctx context.Context, with []string) error {
	for _, name := range with {
		if filepath.IsAbs(name) {
			name, _ = Below(s.dir, name)
		}
		if _, isLinked := s.Reach(s.local(name)); isLinked || !filepath.IsLocal(name) || !fsutil.Exists(s.local(name)) {
			continue
		}
		before := len(s.Files)
		if err := s.add(ctx, s.dir, name); err != nil {
			return err
		}
		for _, f := range s.Files[before:] {
			s.included[f.Path] = true
		}
		if len(s.Files) > before {
			s.Named = append(s.Named, s.Relative(s.local(name)))
		}
	}
	return nil
}

// linkAround links a path or, if a part of it is shipped, the rest.
func (s *Snapshot) linkAround(name string) {
	if !s.has(name) {
		s.linkInside(name)
		return
	}
	if info, err := os.Lstat(s.local(name)); err != nil || !info.IsDir() || s.linked[name] {
		return
	}
	entries, _ := os.ReadDir(s.local(name)) // a run could not read it either
	for _, e := range entries {
		s.linkAround(path.Join(name, e.Name()))
	}
}

// Root returns the root of the tree.
func (s *Snapshot) Root() string { return s.dir }

// Start returns the directory in which the command starts.
func (s *Snapshot) Start() string { return s.local(s.start) }

// Relative returns the path from the start directory, as --with takes it.
func (s *Snapshot) Relative(local string) string { return relative(s.Start(), local) }

func relative(dir, local string) string {
	name, err := filepath.Rel(dir, local)
	if err != nil {
		return filepath.ToSlash(local)
	}
	return filepath.ToSlash(name)
}

// Omitted returns the ignored paths that are not linked, and the withheld files. A directory stands
// for all of its entries.
func (s *Snapshot) Omitted() (all []string) {
	for _, name := range slices.Concat(s.ignored, s.withheld) {
		all = append(all, s.local(name))
	}
	return all
}

// Has reports whether anything is shipped or linked at or below a path.
func (s *Snapshot) Has(local string) bool { return s.has(relative(s.dir, local)) }

// Reach returns the absolute path by which a run reads a path, and whether that is outside its copy
// of the tree.
func (s *Snapshot) Reach(local string) (string, bool) {
	name := relative(s.dir, local)
	for at := name; at != "." && at != "/"; at = path.Dir(at) {
		if target, ok := s.targets[at]; ok {
			return path.Join(target, name[len(at):]), true
		}
	}
	return OnMachines(local), s.behindLink(name) || !filepath.IsLocal(name)
}

// Ignores reports whether Git would ignore a new file in a directory, which need not exist.
func (s *Snapshot) Ignores(ctx context.Context, dir string) bool {
	question := []string{"check-ignore", "-q", "--no-index", "--", "./" + relative(s.dir, dir) + "/cvlab-probe"}
	_, err := ask(ctx, s.dir, question...)
	if errors.Is(err, errNoRepository) {
		_, err = askPlain(ctx, s.dir, question...)
	}
	return err == nil
}

// Include ships a copy of a file. It returns false if the file is too large or unreadable. Without
// data that follows a run, it uses all the room that the snapshot has.
func (s *Snapshot) Include(ctx context.Context, local string) bool {
	info, err := os.Stat(local)
	most := s.room
	if s.onMachine {
		most = min(most, mostIgnored)
	}
	if err != nil || info.Size() > most || len(s.Files) >= api.MaxCodeFiles/2 {
		return false
	}
	f := api.CodeFile{Path: relative(s.dir, local), Executable: info.Mode()&0o100 != 0}
	if sumFile(ctx, s.dir, &f) != nil {
		return false
	}
	s.room -= f.Size
	s.Files = append(s.Files, f)
	s.included[f.Path] = true
	return true
}

// measureRoom sets how many bytes Include may add.
func (s *Snapshot) measureRoom() {
	s.room = api.MaxCode - mostIgnored // leave space for git's data
	for _, f := range s.Files {
		s.room -= f.Size
	}
	if s.onMachine {
		s.room = min(s.room, mostIncluded)
	}
}

// Link makes runs read a path from its original location, instead of what is shipped in it.
func (s *Snapshot) Link(local string) {
	name := relative(s.dir, local)
	if s.has(name) {
		s.remove(func(f api.CodeFile) bool {
			return subpath.Within(strings.TrimPrefix(f.Path, codepath.InsideDir+"/"), name)
		})
	}
	s.linkInside(name)
}
