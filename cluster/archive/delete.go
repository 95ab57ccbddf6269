package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
)

// errDeleted is why nothing of a run is read or kept any more. The replicated state says so, and other machines may hear of it later.
var errDeleted = fmt.Errorf("the files of this run were deleted: %w", fs.ErrNotExist)

func (a *Archive) deleted(run runs.Ref) bool { return a.o.Cluster != nil && a.o.Cluster.Deleted(run) }

// Delete removes what a run of this machine has written, and what cvlab has kept beside it. It can be called again after an error or a crash, and
// does nothing where nothing is left.
func (a *Archive) Delete(run runs.Ref) error {
	if err := checkRun(run); err != nil {
		return err
	}
	dir := filepath.Join(a.o.RunsDir, filepath.FromSlash(dirOf(run)))
	all := []string{dir}
	before, err := filepath.Glob(dir + ".before-*") // of a start that was broken off
	all = append(all, before...)
	records := a.o.Records(run.Token.String())
	entries, rerr := os.ReadDir(records)
	if !errors.Is(rerr, fs.ErrNotExist) {
		err = errors.Join(err, rerr)
	}
	for _, e := range entries {
		if isRecord(e.Name()) {
			all = append(all, filepath.Join(records, e.Name()))
		}
	}
	for _, name := range all {
		err = errors.Join(err, removeAll(name))
	}
	_ = os.Remove(filepath.Dir(dir)) // it stays while there are other attempts
	if err != nil {
		return fmt.Errorf("delete the files of experiment %d: %w", run.Experiment, err)
	}
	return nil
}

// removeAll removes a tree in which programs may have closed directories, as Go does with the code of modules. Root needs no permission.
func removeAll(dir string) error {
	err := os.RemoveAll(dir)
	if !errors.Is(err, fs.ErrPermission) || os.Geteuid() == 0 {
		return err
	}
	_ = filepath.WalkDir(dir, func(name string, d fs.DirEntry, _ error) error {
		if d != nil && d.IsDir() {
			_ = os.Chmod(name, 0o700) // the second try says what is wrong
		}
		return nil
	})
	return os.RemoveAll(dir)
}

// DeleteCopies removes what is kept here of runs whose files were deleted, frees the room, and says of how many runs there was something. One whose
// copy somebody changes just now is left for the next time.
func (a *Archive) DeleteCopies(ctx context.Context) (int, error) {
	list, err := a.allRuns()
	if err != nil {
		return 0, err
	}
	removed := 0
	for _, run := range list {
		if !a.deleted(run) || !a.take(run) {
			continue
		}
		a.recalled()
		a.noteGone(run)
		rerr := os.RemoveAll(a.runDir(run))
		a.release(run)
		if rerr != nil {
			err = errors.Join(err, fmt.Errorf("delete a copy: %w", rerr))
			continue
		}
		removed++
	}
	if removed > 0 {
		_, perr := a.prune(ctx)
		err = errors.Join(err, perr)
	}
	return removed, err
}

// Size adds up what a run of this machine has written, in bytes. A file with several names counts once.
func (a *Archive) Size(ctx context.Context, run runs.Ref) (uint64, error) {
	if err := checkRun(run); err != nil {
		return 0, err
	}
	sum := uint64(0)
	seen := map[[2]uint64]bool{}
	for _, place := range []struct {
		dir, below string
		records    bool
	}{{a.o.RunsDir, dirOf(run), false}, {a.o.Records(run.Token.String()), "", true}} {
		d, err := openDir(place.dir, place.below)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return 0, err
		}
		w := walker{dir: d, batch: maxPage, looks: math.MaxInt, visit: func(name string, info fs.FileInfo, why error) error {
			first, _, _ := strings.Cut(name, "/")
			if why != nil || place.records && !isRecord(first) {
				return nil
			}
			id := StampOf(info)
			if file := [2]uint64{id.dev, id.ino}; id.names > 1 {
				if seen[file] {
					return nil
				}
				seen[file] = true
			}
			sum += uint64(id.size)
			return nil
		}}
		err = w.walk(ctx, ".", nil, maxDepth)
		if errors.Is(err, errEnough) { // a directory with more names than are ever looked at
			err = nil
		}
		if err = errors.Join(err, d.Close()); err != nil {
			return 0, fmt.Errorf("measure the files of experiment %d: %w", run.Experiment, err)
		}
	}
	return sum, nil
}
