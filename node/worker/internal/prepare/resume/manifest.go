package resume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// maxParsedBytes bounds how much of the supplied, and of the inherited, metrics files is parsed
// before a run starts. Beyond it, their rows are recognized only if the run appends to them.
const maxParsedBytes = 16 << 20

// listSupplied begins the manifest with the code, the files of other experiments and the checkpoint
// copy. It must precede the steps that add files which a job has written.
func (h *Hook) listSupplied(_ context.Context, o hook.Request, res *start) error {
	run, err := openRun(o.Place.Real)
	if err != nil {
		return fmt.Errorf("list the run's inputs: %w", err)
	}
	defer run.Close()
	res.inputs, err = h.findSupplied(run, &o.Spec, func(name string, info fs.FileInfo) runs.Origin {
		if isLink(info) && filepath.IsAbs(run.readlink(name)) { // such as ./data, for any hook
			res.added.Declare(places.Machine, run.readlink(name))
		}
		switch {
		case res.resumeCopy != "" && subpath.Within(name, res.resumeCopy):
			return runs.FromCheckpoint
		case o.Spec.Code != "" && (subpath.Within(name, layout.CodeDir) || isLink(info)), info.ModTime().Equal(fsm.CodeTime()):
			return runs.FromSubmission
		}
		return ""
	})
	if err == nil {
		res.inputs.Checkpoint = res.resumeCopy
		err = fingerprint(o.Place.Real, res.inputs.Files)
	}
	if err != nil {
		return fmt.Errorf("list the run's inputs: %w", err)
	}
	return nil
}

// findSupplied returns a manifest of the entries of a run directory that have an origin.
func (h *Hook) findSupplied(run runRoot, s *fsm.Spec, originOf func(string, fs.FileInfo) runs.Origin) (*runs.Inputs, error) {
	in := &runs.Inputs{Files: map[string]runs.Input{}}
	if s.Code != "" && fsutil.IsDir(filepath.Join(h.code.Unpacked(s.Code), codepath.GitDir)) {
		in.Git = layout.CodeDir + "/.git"
	}
	return in, run.walk(".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (name == in.Git || strings.HasPrefix(name, layout.OwnPrefix)) {
			return fs.SkipDir
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		switch origin := originOf(name, info); {
		case origin == "":
		case d.IsDir():
			in.Dirs = append(in.Dirs, name)
		default:
			in.Files[name] = runs.NewInput(origin, info)
		}
		return nil
	})
}

// fingerprint adds checksums to the entries of the metrics files below dir, so that the rows that
// they came with do not count as this attempt's.
func fingerprint(dir string, files map[string]runs.Input) error {
	left := int64(maxParsedBytes)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		f := files[name]
		if f.Link || !formats.Holds(name) {
			continue
		}
		parse := f.Size <= min(left, metrics.MaxRewritten)
		if parse {
			left -= f.Size
		}
		content, err := os.Open(filepath.Join(dir, runs.UnescapePath(name)))
		if err != nil {
			return err
		}
		if err := errors.Join(metrics.Fingerprint(name, content, &f, parse), content.Close()); err != nil {
			return err
		}
		files[name] = f
	}
	return nil
}

// sealInputs writes the manifest with the final change times of the supplied files. No later step
// may touch them.
func sealInputs(_ context.Context, o hook.Request, res *start) error {
	err := o.Job.Account.Try(func() error {
		run, err := openRun(o.Place.Real)
		if err != nil {
			return err
		}
		defer run.Close()
		if o.Attempt.Number > 1 || o.Original != nil {
			if err := orderChangeTimes(run.Root); err != nil {
				return err
			}
		}
		var newest int64
		for name, f := range res.inputs.Files {
			if !f.Supplied() {
				continue
			}
			info, err := run.entry(name)
			if err != nil { // replaced, for example by a dataset
				delete(res.inputs.Files, name)
				continue
			}
			f.Inode, f.Changed = runs.Identity(info)
			if f.Link && f.Unchanged(info.Size(), info.ModTime()) { // not a dataset's
				f.Target = run.readlink(name)
			}
			res.inputs.Files[name] = f
			newest = max(newest, f.Changed)
		}
		if err := run.writeInputs(res.inputs); err != nil {
			return err
		}
		if o.Attempt.Number > 1 { // no inherited file is newer
			newest = changeTime(run.Root, runs.InputsFile)
		}
		// A write within the same clock tick would leave a file's change time as it is.
		touchAfter(run.Root, runs.InputsFile, newest)
		return nil
	})
	if err != nil {
		return fmt.Errorf("record the run's inputs: %w", err)
	}
	return nil
}
