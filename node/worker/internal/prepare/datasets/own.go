package datasets

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// OwnHook handles the fsm.OwnData of a run. It must precede the hook that lists and removes the run's
// inputs.
type OwnHook struct{ *hook.Node }

// Name implements hook.Hook.
func (OwnHook) Name() string { return "own" }

// Own returns those of a run's data directories that no link leads to. They need not exist.
func Own(runDir string, s *fsm.Spec) []fsm.OwnData {
	run := layout.RealPath(runDir)
	return slices.DeleteFunc(slices.Clone(s.OwnData()), func(own fsm.OwnData) bool {
		at := filepath.Join(run, own.At)
		return layout.RealPath(at) != at
	})
}

// Populate links the entries that the submitter's directories have now.
func (h OwnHook) Populate(_ context.Context, o hook.Request) (res hook.Result, _ error) {
	for _, own := range Own(o.Place.Real, &o.Spec) {
		res.Set(hook.DownloadsVariable, h.Dirs.DownloadsFor(o.Job.Account))
		i := slices.IndexFunc(o.Spec.Directories(), func(d fsm.Directory) bool { return d.Path == own.Path })
		if i < 0 {
			continue
		}
		m := merger{source: own.Path, reader: o.Job.Account, target: own.Path, at: filepath.Join(o.Place.Real, own.At)}
		for _, in := range o.Spec.Inputs {
			if lease := o.Trees[in.Tree]; in.IsCopy() && in.Path == own.Path && lease != nil {
				m.copied = o.Spec.Directories()[i]
				if m.source = lease.Dir; !lease.Original {
					m.reader = nil
				}
			}
		}
		if err := m.merge("."); err != nil {
			return res, fmt.Errorf("link the entries of %s: %w", own.Path, err)
		}
	}
	return res, nil
}

// merger completes the directory at with links to the entries of target. The node reads these from
// source, which may be a copy.
type merger struct {
	source, target, at string
	reader             *account.Account
	// copied is zero if the run uses the directory in place.
	copied fsm.Directory
}

func (m merger) merge(dir string) error {
	isDir, err := m.list(dir)
	if err != nil {
		return err
	}
	have, _ := os.ReadDir(filepath.Join(m.at, dir)) // it may be missing
	for _, e := range have {
		name := path.Join(dir, e.Name())
		wasDir, isListed := isDir[name]
		delete(isDir, name)
		switch to, _ := os.Readlink(filepath.Join(m.at, name)); {
		case e.IsDir() && wasDir:
			err = errors.Join(err, m.merge(name))
		case !isListed && to == filepath.Join(m.target, name): // deleted since the submission
			err = errors.Join(err, os.Remove(filepath.Join(m.at, name)))
		}
	}
	for name := range isDir {
		err = errors.Join(err, os.MkdirAll(filepath.Join(m.at, dir), 0o755), os.Symlink(filepath.Join(m.target, name), filepath.Join(m.at, name)))
	}
	return err
}

// list returns the entries that the job will see in a directory of target, and whether each is a
// directory.
func (m merger) list(dir string) (map[string]bool, error) {
	var entries []fs.DirEntry
	err := m.reader.Try(func() (err error) { entries, err = os.ReadDir(filepath.Join(m.source, dir)); return err })
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
		return nil, err
	}
	isDir := map[string]bool{}
	for _, e := range entries {
		isLeftOut := dir == "." && len(m.copied.Only) > 0 && !slices.Contains(m.copied.Only, e.Name())
		if !isLeftOut && e.Name() != ".git" && !places.IsCode(e.Name()) && !strings.HasPrefix(e.Name(), layout.OwnPrefix) {
			isDir[path.Join(dir, e.Name())] = e.IsDir()
		}
	}
	for name := range m.copied.Links {
		if dir == "." {
			isDir[name] = false
		}
	}
	return isDir, nil
}

// Cleanup records which of the directories have results.
func (h OwnHook) Cleanup(_ context.Context, e hook.Ended) error {
	if e.Spec == nil || e.Attempt == nil {
		return nil
	}
	var written []fsm.Written
	for _, own := range Own(e.RunDir, e.Spec) {
		w := fsm.Written{Kept: own.At}
		isWorthIt := false
		// What cannot be read is not among the results either.
		_ = filepath.WalkDir(filepath.Join(e.RunDir, own.At), func(name string, d fs.DirEntry, _ error) error {
			if d != nil && !d.IsDir() && !places.IsCode(name) && !localdata.IsVolatile(d.Name()) {
				isWorthIt = true
				if d.Type().IsRegular() {
					w.Files++
				}
			}
			return nil
		})
		if isWorthIt {
			written = append(written, w)
		}
	}
	if len(written) == 0 {
		return nil
	}
	return h.Remark(e.Attempt, func(r *outcome.Remarks) { r.Written = append(r.Written, written...) })
}
