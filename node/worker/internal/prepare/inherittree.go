package prepare

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/metrics"
)

// The functions in this file work on directories that only the node can modify. They contain links
// that a job made, so no function follows one.

// walkFiles visits everything but the directories below dir, which may be missing.
func walkFiles(dir string, visit func(name string, info fs.FileInfo) error) error {
	if !isDir(dir) {
		return nil
	}
	return fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		return visit(name, info)
	})
}

// A keeper reports whether an existing entry stays when another is moved to its name.
type keeper func(name string, existing, moved fs.FileInfo) bool

func keepAll(string, fs.FileInfo, fs.FileInfo) bool { return true }

// keepPrepared keeps what was prepared for this attempt, unless an earlier attempt had changed it.
func keepPrepared(name string, existing, moved fs.FileInfo) bool {
	switch {
	case moved.ModTime().Equal(fsm.CodeTime()): // an input that was never removed
		return true
	case existing.Mode()&moved.Mode()&fs.ModeSymlink != 0: // its target depends on the machine
		return true
	}
	return path.Dir(name) == "." && !existing.ModTime().Equal(fsm.CodeTime()) // such as the config
}

// moveInto merges the directory from into the directory to. Entries that are not moved stay in from.
func moveInto(from, to string, keep keeper) error {
	var move func(name string) error
	move = func(name string) error {
		source, target := filepath.Join(from, name), filepath.Join(to, name)
		moved, err := os.Lstat(source)
		if err != nil {
			return err
		}
		existing, err := os.Lstat(target)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return os.Rename(source, target)
		case err != nil:
			return err
		case existing.IsDir() && moved.IsDir():
			entries, err := os.ReadDir(source)
			for i := 0; i < len(entries) && err == nil; i++ {
				err = move(path.Join(name, entries[i].Name()))
			}
			return err
		case keep(name, existing, moved):
			return nil
		}
		return errors.Join(os.RemoveAll(target), os.Rename(source, target))
	}
	return move(".")
}

// dropShared removes the list of inherited files from the restored files of an attempt, together
// with the unchanged files that its rank had only received from rank 0. Rank 0 has newer versions of
// them, or has deleted them.
func dropShared(dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	removeShared(root)
	return root.RemoveAll(runs.InheritedFile)
}

// removeShared removes the unchanged files that an attempt had only received.
func removeShared(root *os.Root) {
	for _, f := range readInherited(root) {
		info, err := root.Lstat(f.Path)
		if err != nil || !f.Shared || info.Mode().IsRegular() && !f.Unchanged(info.Size(), info.ModTime()) {
			continue
		}
		for name := f.Path; name != "." && root.Remove(name) == nil; { // and the directories that it leaves empty
			name = path.Dir(name)
		}
	}
}

// readInherited returns the list of inherited files in a directory, or nil if it is missing or the
// job has damaged it.
func readInherited(root *os.Root) (list []runs.Inherited) {
	if info, err := root.Lstat(runs.InheritedFile); err != nil || !info.Mode().IsRegular() || info.Size() > runs.MaxInherited {
		return nil
	}
	if data, err := root.ReadFile(runs.InheritedFile); err != nil || json.Unmarshal(data, &list) != nil {
		return nil
	}
	return list
}

// install moves gathered files into a run directory, and lists those that later readers must
// recognize. It returns when the newest file was written, or zero if earlier attempts wrote nothing.
func install(gathered, run string, shared map[string]bool) (newest time.Time, err error) {
	var list []runs.Inherited
	left := int64(maxParsedBytes)
	err = walkFiles(gathered, func(name string, info fs.FileInfo) error {
		if displaced(run, name, info) {
			return nil
		}
		if info.Mode().IsRegular() && info.ModTime().After(newest) {
			newest = info.ModTime()
		}
		f := runs.Inherited{Path: name, Size: info.Size(), Modified: info.ModTime(), Shared: shared[name]}
		measures := info.Mode().IsRegular() && metrics.Holds(name)
		if measures {
			parse := f.Size <= min(left, metrics.MaxRewritten)
			if parse {
				left -= f.Size
			}
			if err := fingerprint(filepath.Join(gathered, name), &f, parse); err != nil {
				return err
			}
		}
		if measures || f.Shared || archive.Sheddable(name, f.Size) {
			list = append(list, f)
		}
		return nil
	})
	if err != nil || newest.IsZero() {
		return time.Time{}, err
	}
	if len(list) > 0 { // first, because metrics may be read at any time
		if err := writeNote(run, runs.InheritedFile, list); err != nil {
			return time.Time{}, err
		}
	}
	return newest, moveInto(gathered, run, keepPrepared)
}

// displaced reports whether a gathered file gives way to an entry that was prepared in the run
// directory, under its own name or that of its top directory.
func displaced(run, name string, info fs.FileInfo) bool {
	top, _, _ := strings.Cut(name, "/")
	if existing, err := os.Lstat(filepath.Join(run, top)); err == nil && !existing.IsDir() {
		name = top
	}
	existing, err := os.Lstat(filepath.Join(run, name))
	return err == nil && keepPrepared(name, existing, info)
}

func fingerprint(name string, of *runs.Inherited, parse bool) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	return metrics.Fingerprint(f, of, parse)
}

// cloneTree copies a directory of at most limit bytes, with its modification times. The copy shares
// blocks with the original where the file system supports that.
func cloneTree(ctx context.Context, from, to string, limit int64) error {
	var size int64
	if err := walkFiles(from, func(_ string, info fs.FileInfo) error { size += info.Size(); return nil }); err != nil {
		return err
	}
	if size > limit {
		return fmt.Errorf("the files exceed %d GiB", limit>>30)
	}
	if err := os.Mkdir(to, 0o755); err != nil {
		return err
	}
	return walkFiles(from, func(name string, info fs.FileInfo) error {
		source, target := filepath.Join(from, name), filepath.Join(to, name)
		if err := errors.Join(ctx.Err(), os.MkdirAll(filepath.Dir(target), 0o755)); err != nil {
			return err
		}
		if info.Mode()&fs.ModeSymlink != 0 {
			link, err := os.Readlink(source)
			return errors.Join(err, os.Symlink(link, target))
		}
		archive.Progress(ctx, archive.ReadingTime(info.Size()))
		return errors.Join(copyFile(source, target), os.Chtimes(target, time.Time{}, info.ModTime()))
	})
}
