package resume

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm/message"
)

// The functions in this file work on directories that only the node can modify. They contain links
// that a job made, so no function follows one.

// walkFiles visits everything but the directories below dir, which may be missing.
func walkFiles(dir string, visit func(name string, info fs.FileInfo) error) error {
	if !fsutil.IsDir(dir) {
		return nil
	}
	run, err := openRun(dir)
	if err != nil {
		return err
	}
	defer run.Close()
	return run.walk(".", func(name string, d fs.DirEntry, err error) error {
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

// moveInto moves the entries of the directory from that the directory to lacks. The others stay.
func moveInto(from, to string) error {
	moved, err := os.Lstat(from)
	if err != nil {
		return err
	}
	existing, err := os.Lstat(to)
	if errors.Is(err, fs.ErrNotExist) {
		return os.Rename(from, to)
	}
	if err != nil || !existing.IsDir() || !moved.IsDir() {
		return err
	}
	entries, err := os.ReadDir(from)
	for i := 0; i < len(entries) && err == nil; i++ {
		err = moveInto(filepath.Join(from, entries[i].Name()), filepath.Join(to, entries[i].Name()))
	}
	return err
}

// dropShared removes the manifest from the restored files of an attempt, together with the
// unchanged files that its rank had only received from rank 0. Rank 0 has newer versions of them,
// or has deleted them.
func dropShared(dir string) error {
	run, err := openRun(dir)
	if err != nil {
		return err
	}
	defer run.Close()
	in := cmp.Or(run.readInputs(runs.InputsFile, runs.ReadInputs), run.readInputs(runs.InheritedFile, runs.ReadLegacyInputs), &runs.Inputs{})
	for name, f := range in.Files {
		if f.Origin != runs.FromRankZero {
			continue
		}
		if info, err := run.entry(name); err == nil && (isLink(info) || f.Unchanged(info.Size(), info.ModTime())) {
			run.prune(name, nil)
		}
	}
	return errors.Join(run.RemoveAll(runs.InputsFile), run.RemoveAll(runs.InheritedFile))
}

// install applies an earlier state to the run directory dir: it removes the inputs that were
// deleted, moves the gathered files into place, and adds them to the manifest. It returns when the
// newest file was written, or zero if there is none.
func install(dir, workDir string, res *start, deleted []string, originOf func(name string) runs.Origin) (newest time.Time, err error) {
	gathered := filepath.Join(dir, gatheredDir)
	in := res.inputs
	if !fsutil.IsDir(gathered) {
		return newest, nil
	}
	run, err := openRun(dir)
	if err != nil {
		return newest, err
	}
	defer run.Close()
	if gone := run.applyDeletions(in, deleted, workDir); len(gone) > 0 {
		res.notes = append(res.notes, message.New("resume.inputs_deleted", "paths", namePaths(gone, pathsInState)))
	}
	if err := run.resolveConflicts(in); err != nil {
		return newest, err
	}
	files := map[string]runs.Input{}
	err = walkFiles(gathered, func(name string, info fs.FileInfo) error {
		if info.Mode().IsRegular() && info.ModTime().After(newest) && !runs.Bookkeeping(name) {
			newest = info.ModTime()
		}
		files[name] = runs.NewInput(originOf(name), info)
		return nil
	})
	if err = errors.Join(err, fingerprint(gathered, files)); err != nil {
		return newest, err
	}
	maps.Copy(in.Files, files)
	if err := run.writeInputs(in); err != nil { // first, because metrics may be read at any time
		return newest, err
	}
	return newest, moveInto(gathered, dir)
}

// applyDeletions removes the named inputs, and returns those that nothing will replace. Directories
// that become empty go too, except for the job's working directory; the restored state has those
// that remained.
func (r runRoot) applyDeletions(in *runs.Inputs, deleted []string, workDir string) (gone []string) {
	start, _ := filepath.Rel(r.Name(), workDir) // it is below the run directory
	keep := map[string]bool{start: true}
	absent := map[string]bool{}
	for _, name := range deleted {
		absent[name] = !runs.Bookkeeping(name)
		if absent[name] && in.Files[name].Origin == runs.FromSubmission && r.prune(name, keep) {
			delete(in.Files, name)
			in.Gone = append(in.Gone, name)
			if !r.mayExist(path.Join(gatheredDir, name)) {
				gone = append(gone, name)
			}
		}
	}
	for _, dir := range slices.Backward(in.Dirs) {
		if absent[dir] {
			r.prune(dir, keep)
		}
	}
	return gone
}

// resolveConflicts removes either the gathered or the prepared entry wherever both have a path.
func (r runRoot) resolveConflicts(in *runs.Inputs) error {
	return r.walk(gatheredDir, func(name string, d fs.DirEntry, err error) error {
		name, below := strings.CutPrefix(name, gatheredDir+"/")
		if err != nil || !below {
			return err
		}
		prepared, err := r.Lstat(name)
		submitted := in.Files[name].Origin == runs.FromSubmission && !in.Files[name].Link
		switch {
		case errors.Is(err, fs.ErrNotExist):
			err = nil
		case err != nil:
		case prepared.IsDir() && d.IsDir() && name != in.Checkpoint:
			return nil
		case name == in.Checkpoint, // it must be exactly what was published
			isLink(prepared) && d.Type() == fs.ModeSymlink, // unchanged, but its target depends on the machine
			path.Dir(name) == "." && !submitted:            // such as the config
			err = r.RemoveAll(path.Join(gatheredDir, name))
		default:
			if submitted {
				in.Gone = append(in.Gone, name)
			} else if isLink(prepared) && d.IsDir() {
				in.Rebuilt = append(in.Rebuilt, name)
			}
			delete(in.Files, name)
			err = r.RemoveAll(name)
		}
		if err == nil && d.IsDir() {
			return fs.SkipDir
		}
		return err
	})
}
