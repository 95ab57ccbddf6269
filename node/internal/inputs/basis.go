package inputs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
	"github.com/deveronica/cvlab/node/internal/runfiles"
	"github.com/deveronica/cvlab/ui/api"
)

// basis checks that a run's files still follow from the submitter's data and code. Otherwise an old
// run would bring back the cache that she has just deleted. Its maps have absolute paths.
type basis struct {
	*terminals
	experiment *fsm.Experiment
	owner      *account.Account
	// written has the files to put back. A change of one of them only keeps that one as it is.
	written map[string]bool
	// intact is filled with the directories and the written files of the run's copies, and tells
	// whether the submitter still has them.
	intact map[string]bool
	// hasSurplus is set if she has files that the run has deleted, and rebuilt lists the directories
	// that are therefore not put back.
	hasSurplus bool
	rebuilt    []string
}

func changed(name string) error { return declined(message.New("terminal.data_changed", "path", name)) }

// checkData returns an error if the submitter has changed data that the run had.
func (b *basis) checkData(ctx context.Context) error {
	v := b.view()
	s := v.Spec(b.experiment)
	for _, in := range s.Inputs {
		if in.IsCopy() {
			if err := b.compare(ctx, in.Tree, fsm.Written{Tree: in.Tree}.Destination(s)); err != nil {
				return err
			}
		}
	}
	written := slices.Collect(maps.Keys(b.written))
	for d := range v.Datasets() {
		i := slices.IndexFunc(s.Inputs, func(in fsm.Input) bool { return in.Dataset == d.DatasetName })
		switch {
		case d.Node != b.self:
		case slices.ContainsFunc(written, func(name string) bool { return subpath.Within(name, d.Path) }):
			return declined(message.New("terminal.original", "path", d.Path))
		case i < 0 || d.Hub != "" || d.Owner != b.experiment.User:
		case s.Inputs[i].Tree != d.Current().Tree:
			return changed(d.Path)
		case !localdata.Shared(d.Path) && localdata.Holds(d.Path): // she may have deleted it after a sync
			if err := b.compare(ctx, s.Inputs[i].Tree, d.Path); err != nil {
				return err
			}
		}
	}
	if b.experiment.Copies == nil {
		return b.owner.Try(func() error { return b.checkInPlace(s.Directories(), v.Attempt(b.experiment.Token)) })
	}
	return nil
}

// compare returns an error unless dir has what a tree has.
func (b *basis) compare(ctx context.Context, tree, dir string) error {
	id, err := trees.ParseID(tree)
	if err != nil || b.view().Tree(tree) == nil {
		return changed(dir)
	}
	if _, known := b.cache.Info(id); !known {
		if _, err := b.sync.FetchManifest(ctx, b.request(id)); err != nil {
			return err
		}
	}
	edited := ""
	err = b.cache.Compare(ctx, id, dir, func(name string, isDir, isIntact bool) {
		switch name = path.Join(dir, name); {
		case (b.written[name] && !isDir) || (isDir && isIntact):
			b.intact[name] = isIntact
		case !isIntact && !localdata.IsVolatile(name):
			edited = cmp.Or(edited, name)
		}
	})
	if err == nil && edited != "" {
		return changed(edited)
	}
	return err
}

// checkInPlace is compare for directories that an attempt has used in place, and so have no tree.
func (b *basis) checkInPlace(all []fsm.Directory, a *fsm.Attempt) error {
	var own []string // the attempt has written there itself
	for _, left := range a.Left {
		own = slices.Concat(own, left.Paths, left.Guessed)
	}
	for _, d := range all {
		err := filepath.WalkDir(d.Path, func(name string, e fs.DirEntry, _ error) error {
			entry, _ := subpath.Rel(name, d.Path)
			isUnread := entry != "" && len(d.Only) > 0 && !strings.Contains(entry, "/") && !slices.Contains(d.Only, entry)
			isSkipped := isUnread || slices.Contains(d.Except, entry) || slices.Contains(own, name) || localdata.IsVolatile(name)
			switch {
			case e == nil || b.written[name] || places.IsCode(name):
			case isSkipped && e.IsDir():
				return fs.SkipDir
			case isSkipped:
			case e.Type().IsRegular() && wasEdited(name, a.StartedAt), e.IsDir() && hasLostEntry(name, a.StartedAt):
				return changed(name)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// wasEdited reports whether a file was written on this machine after a time. One that a parallel run
// has put back is older than its creation.
func wasEdited(name string, since time.Time) bool {
	var x unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, name, 0, unix.STATX_MTIME|unix.STATX_BTIME, &x) != nil {
		return false
	}
	modified := time.Unix(x.Mtime.Sec, int64(x.Mtime.Nsec))
	return modified.After(since) && !modified.Before(time.Unix(x.Btime.Sec, int64(x.Btime.Nsec)))
}

// hasLostEntry is true for a directory that is older than a time and has changed since, unless a new
// entry explains that.
func hasLostEntry(dir string, since time.Time) bool {
	var x unix.Statx_t
	isNewer := func(t unix.StatxTimestamp) bool { return time.Unix(t.Sec, int64(t.Nsec)).After(since) }
	stat := func(name string) bool {
		return unix.Statx(unix.AT_FDCWD, name, unix.AT_SYMLINK_NOFOLLOW, unix.STATX_BASIC_STATS|unix.STATX_BTIME, &x) == nil
	}
	if !stat(dir) || !isNewer(x.Mtime) || isNewer(x.Btime) {
		return false
	}
	entries, _ := os.ReadDir(dir) // the run could not read it either
	return !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return stat(path.Join(dir, e.Name())) && isNewer(x.Ctime) })
}

// compareOwn fills intact for the files of a run's own data, which has no tree. Since the run may
// have its copy from the submission, no later version of the submitter's is replaced.
func (b *basis) compareOwn(dir string, files []runfiles.WrittenFile) error {
	return b.owner.Do(func() {
		for _, f := range files {
			name := path.Join(dir, f.Name)
			var st unix.Stat_t
			if unix.Lstat(name, &st) == nil {
				b.intact[name] = time.Unix(st.Ctim.Unix()).Before(b.experiment.CreatedAt)
			}
			for at := path.Dir(name); subpath.Within(at, dir) && !b.intact[at]; at = path.Dir(at) {
				b.intact[at] = fsutil.IsDir(at)
			}
		}
	})
}

// maxSourceList limits what is read of runs.SourcesFile.
const maxSourceList = 64 << 20

// checkSources returns an error unless the submitter's scripts, configs and shipped data equal those
// that the run may have loaded. Only of Python modules is it known which those are.
func (b *basis) checkSources(ctx context.Context) error {
	v := b.view()
	e := b.experiment
	digest := v.Spec(e).Code
	if digest == "" {
		return nil
	}
	code, err := b.opts.Snapshot(ctx, digest)
	if err != nil {
		return err
	}
	loaded := map[string]bool{}
	if file, err := b.opts.Runs.Open(ctx, runs.Of(v.Attempt(e.Token)), runs.SourcesFile); err == nil {
		defer file.Close()
		text, err := io.ReadAll(io.LimitReader(file, maxSourceList))
		if err != nil {
			return err
		}
		for name := range strings.Lines(string(text)) {
			loaded[strings.TrimSuffix(name, "\n")] = true
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	origin := pathref.ReadOrigin(code.Files, func(f api.CodeFile) (string, string) { return f.Path, f.Link })
	if len(origin.Roots) == 0 {
		return nil // cvlab has made the snapshot, of a kit's checkout
	}
	isData := func(name string) bool { // a successor has its predecessor's version
		isInside := func(own fsm.OwnData) bool { return subpath.Within(path.Join("code", name), own.At) }
		return len(v.Spec(e).Parents()) == 0 && slices.ContainsFunc(v.Spec(e).OwnData(), isInside)
	}
	return b.owner.Try(func() error {
		for _, f := range code.Files {
			isCode := cmdline.IsScript(f.Path) || cmdline.LanguageOf(f.Path) != ""
			isSource := isCode || cmdline.IsConfig(f.Path) || path.Ext(f.Path) == ".json" || path.Base(f.Path) == ".env"
			isUnused := path.Ext(f.Path) == ".ipynb" || (path.Ext(f.Path) == ".py" && len(loaded) > 0 && !loaded[f.Path])
			isFile := f.Link == "" && !strings.HasPrefix(f.Path, api.CodeOwnFiles) && path.Base(f.Path) != codepath.EmptyFile
			local := filepath.Join(origin.Roots[0], f.Path)
			isInput := isSource || isData(f.Path)
			if !isFile || !isInput || isUnused || b.written[local] {
				continue
			}
			if sum, _, err := fsutil.SHA256(local); err != nil || sum != f.SHA256 {
				return declined(message.New("terminal.source_changed", "path", f.Path))
			}
		}
		return nil
	})
}
