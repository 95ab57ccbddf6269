package outputs

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/lib/workdir"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// Finder finds the files that an attempt has left on its machine.
type Finder struct {
	RunDir string
	// NodeDir is the real path of the node's data directory.
	NodeDir string
	Record  places.Record
	Account *account.Account
	// Mentioned returns further paths that the job may write to.
	Mentioned func() []string
	// Disks are searched last, as far as time permits.
	Disks []string
	// Reported is the last result, and Ended is set if the job has ended.
	Reported fsm.Left
	Ended    bool
}

// searchTime bounds a search, because a path may lead to a disk that hangs.
const searchTime = 10 * time.Second

// Find returns what the supervisor has seen. If that may not be all, it adds the result of a
// search.
func (f Finder) Find(ctx context.Context) (left fsm.Left) {
	seen := places.ReadSeen(workdir.State(f.RunDir))
	if f.Ended && !seen.Final { // the supervisor has died, possibly with its last updates
		seen.Paths = append(seen.Paths, f.Reported.Paths...)
		seen.Partial = true
	}
	experiment := filepath.Dir(f.RunDir)
	seen.Paths = append(seen.Paths, f.strays(experiment)...)
	seen.Paths = slices.DeleteFunc(seen.Paths, f.isKeptByNode)
	if len(seen.Paths) == 0 && !seen.Partial {
		return left
	}
	kinds := f.kinds()
	left.Paths = places.Summarize(slices.DeleteFunc(seen.Paths, kinds.isTemporary), fsm.MaxLeft)
	if !seen.Partial {
		return left
	}
	var roots []string
	for dir, kind := range kinds {
		if kind == places.Machine {
			roots = append(roots, dir)
		}
	}
	if f.Ended {
		roots = append(roots, f.strays(filepath.Dir(experiment))...)
	}
	s := &search{Finder: f, kinds: kinds, known: left.Paths, uid: uint32(os.Getuid())}
	if f.Account != nil {
		s.uid = f.Account.UID
	}
	found := make(chan []string, 1)
	go func() {
		mentioned := f.Mentioned()
		_ = f.Account.Do(func() { found <- s.run(roots, mentioned) }) // after an error, all places are named
	}()
	select {
	case left.Guessed = <-found:
	case <-ctx.Done():
		return f.Reported
	case <-time.After(searchTime):
		left.Guessed = places.Summarize(roots, fsm.MaxLeft)
	}
	return left
}

// isKeptByNode reports whether a path is among the node's links to earlier saves. The supervisor
// finds a checkpoint there after the job has replaced it.
func (f Finder) isKeptByNode(path string) bool {
	return subpath.Within(path, filepath.Join(f.NodeDir, "attempts"))
}

// strays returns the entries that cvlab has not made in a directory above the run directory. A job
// under the node's account can write there, with a path such as ../../out.
func (f Finder) strays(dir string) (paths []string) {
	if f.Account != nil {
		return nil
	}
	entries, _ := os.ReadDir(dir) // the run may have been deleted
	for _, e := range entries {
		if !ownEntry().MatchString(e.Name()) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths
}

// ownEntry matches the names of experiments, attempts, their state and the node's temporary files.
var ownEntry = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(\.|(work|(state-|script-)?\d+)(\.|$))`)
})

// placeKinds holds the kinds of the places that are no layers, by their real paths.
type placeKinds map[string]places.Kind

func (f Finder) kinds() placeKinds {
	kinds := placeKinds{}
	for _, p := range f.Record.Places {
		if isDirectory := p.Kind == places.Machine || p.Kind == places.Temporary; isDirectory && f.isLocal(p.Path) {
			dir := layout.RealPath(p.Path)
			kinds[dir] = cmp.Or(kinds[dir], p.Kind) // a link to a temporary place leaves it one
		}
	}
	return kinds
}

// isLocal reports whether a user needs to be told of a path. A file on a file server is where a
// terminal would have it, unless cvlab has chosen its directory.
func (f Finder) isLocal(path string) bool {
	return filepath.IsAbs(path) && (subpath.Within(path, f.NodeDir) || !localdata.Shared(path))
}

// isTemporary reports whether the innermost place around an absolute path is temporary.
func (k placeKinds) isTemporary(path string) bool {
	for k[path] == "" && len(path) > 1 {
		path = filepath.Dir(path)
	}
	return k[path] == places.Temporary
}
