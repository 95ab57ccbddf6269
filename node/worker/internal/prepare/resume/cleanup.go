package resume

import (
	"cmp"
	"context"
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
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// dropInputs removes the unchanged inputs of one origin from the directory of an ended attempt.
func (h *Hook) dropInputs(ctx context.Context, token fsm.Token, dir string, origin runs.Origin) {
	run, err := openRun(dir)
	if err != nil {
		return // the job has removed it
	}
	defer run.Close()
	in := run.readInputs(runs.InputsFile, runs.ReadInputs)
	if a, s := h.Replica.SpecOf(token); in == nil && a != nil {
		in, err = h.inferInputs(run, a, s)
	}
	if in != nil && err == nil {
		err = run.removeSupplied(in, origin)
	}
	if err = errors.Join(err, run.RemoveAll(previousDir), run.RemoveAll(layout.ScriptCopy)); err != nil {
		h.Logger.InfoContext(ctx, "failed to remove the inputs from a run directory", "token", token.String(), "error", err)
	}
}

// removeSupplied removes the files of one origin that the job has not changed. It can be repeated
// after a crash, because it first records which ones the job has deleted.
func (r runRoot) removeSupplied(in *runs.Inputs, origin runs.Origin) error {
	if len(in.Files) == 0 {
		return nil
	}
	if !in.Cleaned {
		in.Gone = in.Deleted(r.mayExist, r.readlink)
		for name, f := range in.Files {
			if !f.Link || f.Origin != runs.FromSubmission {
				continue
			}
			if info, err := r.entry(name); err == nil && info.IsDir() {
				in.Rebuilt = append(in.Rebuilt, name)
			}
		}
		in.Cleaned = true
		r.keepChangedCheckpoint(in)
		if err := r.writeInputs(in); err != nil {
			return err
		}
	}
	// The next attempt must be able to tell a directory that was emptied from one that was deleted.
	emptied := map[string]bool{}
	for _, name := range in.Gone {
		for dir := path.Dir(name); !emptied[dir]; dir = path.Dir(dir) {
			emptied[dir] = true
		}
	}
	for name, f := range in.Files {
		if f.Origin == origin && r.unchanged(in, name) && r.prune(name, emptied) {
			delete(in.Files, name)
		}
	}
	var err error
	if _, absent := r.entry(in.Git); absent == nil {
		err = r.RemoveAll(in.Git)
	}
	for _, dir := range slices.Backward(in.Dirs) {
		if info, absent := r.entry(dir); absent == nil && info.IsDir() && subpath.Within(dir, layout.ResumeDir) == (origin == runs.FromCheckpoint) {
			err = errors.Join(err, r.RemoveAll(path.Join(dir, "__pycache__")))
			r.prune(dir, emptied)
		}
	}
	if origin == runs.FromCheckpoint { // the end has been reported, so the manifest is final
		return err
	}
	return errors.Join(err, r.writeInputs(in))
}

func (r runRoot) unchanged(in *runs.Inputs, name string) bool {
	info, err := r.entry(name)
	return err == nil && in.Supplied(name, info)
}

// keepChangedCheckpoint makes all of the checkpoint copy a result if the job has written to any
// part of it. New weights are of no use without the unchanged files beside them.
func (r runRoot) keepChangedCheckpoint(in *runs.Inputs) {
	if in.Checkpoint == "" {
		return
	}
	err := r.walk(in.Checkpoint, func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && !r.unchanged(in, name) {
			return runs.ErrChanged
		}
		return err
	})
	if err != nil {
		maps.DeleteFunc(in.Files, func(_ string, f runs.Input) bool { return f.Origin == runs.FromCheckpoint })
		in.Dirs = slices.DeleteFunc(in.Dirs, func(dir string) bool { return subpath.Within(dir, in.Checkpoint) })
	}
}

// clockSkew is how far this machine's clock may be ahead of the times in the state.
const clockSkew = 2 * time.Second

// inferInputs reconstructs the manifest of an attempt that an earlier release started, or whose job
// has destroyed it. A file counts as supplied if it has the path and the modification time of an
// input, and has not changed since the start.
func (h *Hook) inferInputs(run runRoot, a *fsm.Attempt, s *fsm.Spec) (*runs.Inputs, error) {
	listed := cmp.Or(run.readInputs(runs.InheritedFile, runs.ReadLegacyInputs), &runs.Inputs{})
	start := h.code.StartOf(s)
	requested := func(name string) bool {
		if below, inCode := strings.CutPrefix(name+"/", layout.CodeDir+"/"); inCode && s.Code != "" {
			if _, err := os.Lstat(filepath.Join(h.code.Unpacked(s.Code), below)); err == nil {
				return true
			}
		}
		return slices.ContainsFunc(s.Files, func(f fsm.EarlierFile) bool { return subpath.Within(name, path.Join(start, f.Name)) })
	}
	in, err := h.findSupplied(run, s, func(name string, info fs.FileInfo) runs.Origin {
		_, changed := runs.Identity(info)
		was := listed.Files[name]
		switch {
		case !info.IsDir() && changed > a.StartedAt.Add(clockSkew).UnixNano():
		case (info.IsDir() || fsm.IsCodeTime(info.ModTime())) && requested(name):
			return runs.FromSubmission
		case s.Like != 0 && was.Origin == runs.FromRankZero && was.Unchanged(info.Size(), info.ModTime()):
			return runs.FromSubmission // a shell's copies were listed like those of a rank
		}
		return ""
	})
	for name, f := range listed.Files {
		if _, supplied := in.Files[name]; !supplied {
			in.Files[name] = f
		}
	}
	in.Cleaned = true // an earlier release may already have removed some inputs
	return in, err
}
