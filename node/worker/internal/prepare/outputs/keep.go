package outputs

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/lib/pypackages"
	"github.com/deveronica/cvlab/executor/lib/workdir"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// entry is an entry of a layer.
type entry struct {
	places.Change
	part  *places.Part
	below string // its path in the part
	isDir bool
}

func (e entry) name() string { return path.Join(e.part.Path, e.below) }

func (e entry) file() string { return filepath.Join(e.part.Upper, e.below) }

func (e entry) isFile() bool { return e.Written && !e.isDir }

// list returns the entries of a layer. With unlock, it first gives the node the permission to
// change each directory. After an error, it returns those that it has found.
func list(parts []places.Part, unlock bool) (entries []entry, err error) {
	for _, part := range parts {
		err = errors.Join(err, filepath.WalkDir(part.Upper, func(file string, d fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			if d.IsDir() && unlock && unix.Access(file, unix.R_OK|unix.W_OK|unix.X_OK) != nil && os.Geteuid() != 0 {
				err = os.Chmod(file, 0o700)
			}
			if below, found := strings.CutPrefix(file, part.Upper+"/"); found {
				entries = append(entries, entry{part.Examine(below), &part, below, d.IsDir()})
			}
			return err
		}))
	}
	return entries, err
}

// Cleanup moves what a job has written into its layers to its run directory. After an error, Unkept
// reports what remains.
func (h *Hook) Cleanup(ctx context.Context, e hook.Ended) (err error) {
	for _, p := range e.Record.Places {
		if parts := p.Parts(workdir.State(e.RunDir)); len(parts) > 0 {
			err = errors.Join(err, h.keep(ctx, e, p, parts))
		}
	}
	return err
}

// keep removes all that is no result from a layer, and moves the rest.
func (h *Hook) keep(ctx context.Context, e hook.Ended, p places.Place, parts []places.Part) error {
	entries, err := list(parts, true)
	if err != nil {
		return err
	}
	var exempt map[string]bool
	var layer runs.Layer
	if p.Kind == places.Dataset {
		if layer, err = recordLayer(e.RunDir, p, entries); err != nil {
			return err
		}
		exempt = h.findUnchanged(ctx, p, entries, layer)
	} else {
		exempt = findInstalled(entries)
	}
	used := map[string]bool{}
	var results []entry
	for _, entry := range entries {
		isResult := entry.isFile() && !exempt[entry.file()] && !places.IsBytecode(entry.below)
		if isResult || (entry.isDir && p.Kind == places.Dataset) {
			used[entry.part.Path] = true
		}
		if isResult && !entry.isSupplied() {
			results = append(results, entry)
		}
		if !isResult && !entry.isDir {
			err = inParent(entry.part.Upper, entry.below, func(dir int, base string) error { return unix.Unlinkat(dir, base, 0) })
		}
		if err != nil {
			return err
		}
	}
	written := exampleOf(results, entry.hasContent)
	for _, part := range parts {
		if used[part.Path] {
			err = errors.Join(err, moveOut(part, e.RunDir, path.Join(p.Kept, part.Path)))
		}
	}
	if err != nil || p.Kind != places.Dataset {
		return err
	}
	return h.announce(e.Attempt, p, len(results), written, h.exampleOfRemoved(ctx, p, entries, layer))
}

// moveOut renames a part as a whole, so that the archive need not read its files again.
func moveOut(part places.Part, runDir, name string) error {
	root, err := os.OpenRoot(runDir + layout.OnlyDir)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := root.MkdirAll(path.Dir(name), 0o755); err != nil {
		return err
	}
	return inParent(runDir, name, func(dir int, base string) error {
		var owner unix.Stat_t
		if unix.Stat(runDir, &owner) == nil {
			_ = unix.Fchown(dir, int(owner.Uid), int(owner.Gid)) // the archive reads it with any owner
		}
		return unix.Renameat(unix.AT_FDCWD, part.Upper, dir, base)
	})
}

// findUnchanged returns the files that the next attempt sees anyway, because the dataset has them.
func (h *Hook) findUnchanged(ctx context.Context, p places.Place, entries []entry, layer runs.Layer) map[string]bool {
	candidates := map[string]string{}
	for _, e := range entries {
		// HDF5 rewrites a header and restores it. Every reader rewrites locks, and a comparison
		// reads the dataset's whole manifest.
		mayBeEqual := e.Old || (e.Opened && !localdata.IsVolatile(e.name()))
		if e.Written && mayBeEqual && !layer.Hides(e.name()) {
			candidates[e.name()] = e.file()
		}
	}
	if len(candidates) == 0 || h.Trees == nil {
		return nil
	}
	same, err := h.Trees.EqualFiles(ctx, p.Tree, candidates)
	if err != nil {
		h.Logger.WarnContext(ctx, "failed to compare a run's writes with its dataset; keeping all", "tree", p.Tree, "error", err)
		return nil
	}
	unchanged := map[string]bool{}
	for _, file := range same {
		unchanged[file] = true
	}
	return unchanged
}

// installers matches the paths that package managers and cvlab write without listing them.
var installers = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`/(conda-meta|pkgs|[^/]+\.(egg|egg-info|dist-info))/|/\.lock$|/site-packages/[^/]+\.(pth|egg-link)$`)
})

// findInstalled returns the files in an environment's layer that belong to packages.
func findInstalled(entries []entry) map[string]bool {
	installed := map[string]bool{}
	for _, e := range entries {
		if e.Copied || installers().MatchString("/"+e.below) {
			installed[e.file()] = true
		}
		if pypackages.IsRecord(e.below) {
			text, _ := fsutil.ReadHead(e.file(), unix.O_NOFOLLOW, pypackages.MaxRecord) // or its files are kept
			for _, name := range pypackages.ReadRecord(e.below, bytes.NewReader(text)) {
				installed[filepath.Join(e.file(), "../..", name)] = true
			}
		}
	}
	return installed
}

// Unkept returns the directory of a layer that may still have files that the job has written, or
// "". The state directory must then stay until the run's files are deleted.
func Unkept(state string, record places.Record) string {
	for _, p := range record.Places {
		if entries, err := list(p.Parts(state), false); err != nil || slices.ContainsFunc(entries, entry.isFile) {
			return filepath.Join(state, p.Layer)
		}
	}
	return ""
}
