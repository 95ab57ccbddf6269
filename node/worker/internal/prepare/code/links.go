package code

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// This file decides where the links from a run's copy to its data lead.

// linkBeside creates a symlink in the run directory, which is the parent of the copy. An existing
// entry is left in place.
func linkBeside(at, to string, reach reach) error {
	to, err := reach(to)
	if err != nil || to == "" {
		return err
	}
	if err := os.Symlink(to, at); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// reach maps a symlink's target to its location on this machine, or to "" if there is to be no link.
type reach func(to string) (string, error)

// reachFor returns the reach of a run. It does not use another machine's data directory in place of
// the submitter's. A laptop has none that files could be put back into, so its runs get one that
// they share only with the same code, since other code could find a stale cache there.
func (c *Hook) reachFor(o hook.Request, res *hook.Result) reach {
	as := o.Job.Account
	terminal := o.Spec.Terminal
	isElsewhere := terminal != nil && terminal.Node != "" && terminal.Node != c.Replica.ID()
	return func(to string) (string, error) {
		if !path.IsAbs(to) || !codepath.IsDataName(path.Base(to)) || terminal.Overlaps(to) {
			return to, nil
		}
		isRequested := slices.ContainsFunc(o.Spec.LocalData, func(dir string) bool { return subpath.Within(dir, to) || subpath.Within(to, dir) })
		there := as.Try(func() error { _, err := os.Stat(to); return err }) == nil
		if there && (!isElsewhere || isRequested || localdata.Shared(to)) {
			return to, nil
		}
		res.Set(hook.DownloadsVariable, c.Dirs.DownloadsFor(as))
		if slices.ContainsFunc(o.Spec.OwnData(), func(own fsm.OwnData) bool { return own.Path == to }) {
			return "", nil
		}
		sum := sha256.Sum256([]byte(to))
		dir := filepath.Join(c.Dirs.CacheFor(as), byCodeDir, o.Spec.Code, path.Base(to)+"-"+hex.EncodeToString(sum[:4]))
		return dir, as.Try(func() error { return os.MkdirAll(dir, 0o755) })
	}
}

// byCodeDir, in an account's directory for downloads, has the data directories of each code. The
// scripts that enter links to data know this name too.
const byCodeDir = "by-code"

// dropDataOfCode deletes the data directories of code whose last run has been deleted.
func (c *Hook) dropDataOfCode(needed func(digest string) bool) error {
	v := c.Replica.View()
	isKept := func(digest string) bool { return !v.IsCodeUnused(digest) || needed(digest) }
	people, err := filepath.Glob(filepath.Join(c.Dirs.OwnDir(0), "..", "*")) // the pattern is right
	for _, dir := range people {
		err = errors.Join(err, dropUnneeded(dir, "data/"+byCodeDir, isKept))
	}
	return errors.Join(err, dropUnneeded(c.Dirs.DataDir(), byCodeDir, isKept))
}

// linkAbove creates the links that ../../NAME reaches from the copy, in the experiment's directory.
func (c *Hook) linkAbove(o hook.Request, list codeList) error {
	dir := filepath.Dir(c.Dirs.WorkDir(o.Attempt.Experiment))
	for _, f := range list.Files {
		name, isAbove := strings.CutPrefix(f.Path, codepath.AboveDir+"/")
		if !isAbove || !codepath.MayBeAbove(name) || !path.IsAbs(f.Link) {
			continue
		}
		if filepath.Dir(o.Place.Visible) != dir {
			return hook.NotHere(message.Err("terminal.above", "path", "../../"+name))
		}
		if err := os.Symlink(f.Link, filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

// unlinkAbove removes the links of linkAbove. A leftover only keeps an empty directory.
func unlinkAbove(runDir string) {
	dir := filepath.Dir(runDir)
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if e.Type() == fs.ModeSymlink && codepath.MayBeAbove(e.Name()) {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}
