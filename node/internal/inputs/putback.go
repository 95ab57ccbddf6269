package inputs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
	"github.com/deveronica/cvlab/node/internal/runfiles"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server"
)

// errDeclined is the cause of the errors which say why files stay where they are, for good.
var errDeclined = errors.New("not put back")

// putBack puts what a completed run has written into its copies into the submitter's directories,
// and reports the result.
func (t *terminals) putBack(ctx context.Context, e *fsm.Experiment) error {
	report := &fsm.ReportPutBack{Experiment: e.ID}
	err := t.putBackAll(ctx, e, report)
	switch {
	case err == nil:
	case ctx.Err() != nil:
		return err
	case errors.Is(err, errDeclined), errors.Is(err, runs.ErrLost):
		report.Reason = message.Of(err)
	case e.PutBack.Delayed && !report.Changed:
		return err
	default:
		report.Delayed = true
		report.Reason = message.Message{}
	}
	_, reportErr := t.persist(ctx, t.self, report)
	if report.Delayed {
		return err
	}
	return reportErr
}

func (t *terminals) putBackAll(ctx context.Context, e *fsm.Experiment, report *fsm.ReportPutBack) error {
	if err := t.mayScan(ctx, server.ScanOrder{User: e.User}); err != nil {
		if _, isRefusal := errors.AsType[*api.Error](err); isRefusal {
			return declined(plain(err))
		}
		return err
	}
	v := t.view() // after the barrier of mayScan
	if !slices.Contains(v.PutBacks(), e.ID) || !v.Experiment(e.ID).HasFiles() {
		return nil
	}
	if earlier := v.Unreturned(v.Spec(e)); len(earlier) > 0 {
		return declined(message.New("terminal.builds_on", "experiment", earlier[0].ID))
	}
	owner, err := t.accountOf(ctx, e.User)
	if err != nil {
		return err
	}
	for _, w := range v.WrittenToCopies(e) {
		files, err := runfiles.ListWritten(ctx, t.opts.Runs, v.Attempt(e.Token), w)
		if err != nil {
			return err
		}
		tree := v.Tree(w.Tree)
		if tree == nil {
			return declined(message.New("terminal.data_changed", "path", w.Kept))
		}
		d := &delivery{source: t.opts.Runs, owner: owner, dir: tree.Path, experiment: e.ID}
		err = t.deliver(ctx, e, tree, d, files)
		report.Changed = report.Changed || d.changed
		if err != nil {
			return err
		}
		if d.left != "" {
			report.Reason = cmp.Or(report.Reason, message.New("terminal.data_changed", "path", d.left))
		}
		if w.Removed {
			report.Reason = cmp.Or(report.Reason, message.New("terminal.removed"))
		}
	}
	return nil
}

func declined(why message.Message) error { return (&message.Error{Message: why}).Because(errDeclined) }

// deliver puts files into the directory of a tree, if they still follow from its data and from the
// submitter's code. Otherwise an old run would bring back the cache that she has just deleted.
func (t *terminals) deliver(ctx context.Context, e *fsm.Experiment, tree *fsm.Tree, d *delivery, files []runfiles.WrittenFile) error {
	id, err := trees.ParseID(tree.ID)
	if err != nil {
		return err
	}
	unlock, err := t.lineages.lock(ctx, lineageOf(headerOf(tree)))
	if err != nil {
		return err
	}
	defer unlock()
	if _, known := t.cache.Info(id); !known {
		if _, err := t.sync.FetchManifest(ctx, t.request(id)); err != nil {
			return err
		}
	}
	written := map[string]bool{}
	for _, f := range files {
		written[f.Name] = true
	}
	directories := map[string]bool{}
	edited := ""
	d.replaceable = map[string]bool{}
	err = t.cache.Compare(ctx, id, d.dir, func(name string, isDir, isIntact bool) {
		switch {
		case written[name] && !isDir:
			d.replaceable[name] = isIntact
		case isIntact && isDir:
			directories[name] = true
		case !isIntact && !localdata.IsVolatile(name):
			edited = cmp.Or(edited, name)
		}
	})
	if err != nil {
		return err
	}
	if edited != "" {
		return declined(message.New("terminal.data_changed", "path", path.Join(d.dir, edited)))
	}
	// The sources are compared after the transfer too, which may take long.
	checkSources := func() error { return t.checkSources(ctx, e, d.owner) }
	if err := checkSources(); err != nil {
		return err
	}
	return d.put(ctx, unitsOf(files, directories), checkSources)
}

// maxSourceList limits what is read of runs.SourcesFile.
const maxSourceList = 64 << 20

// checkSources returns an error unless the submitter's scripts and configs equal those that a run
// may have loaded. Only of Python modules is it known which those are.
func (t *terminals) checkSources(ctx context.Context, e *fsm.Experiment, owner *account.Account) error {
	v := t.view()
	digest := v.Spec(e).Code
	if digest == "" {
		return nil
	}
	code, err := t.opts.Snapshot(ctx, digest)
	if err != nil {
		return err
	}
	loaded := map[string]bool{}
	if file, err := t.opts.Runs.Open(ctx, runs.Of(v.Attempt(e.Token)), runs.SourcesFile); err == nil {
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
	return owner.Try(func() error {
		for _, f := range code.Files {
			isSource := cmdline.IsScript(f.Path) || cmdline.IsConfig(f.Path) || path.Ext(f.Path) == ".json" || path.Base(f.Path) == ".env"
			isUnused := path.Ext(f.Path) == ".ipynb" || (path.Ext(f.Path) == ".py" && len(loaded) > 0 && !loaded[f.Path])
			if f.Link != "" || !isSource || isUnused || strings.HasPrefix(f.Path, api.CodeOwnFiles) {
				continue
			}
			if sum, _, err := fsutil.SHA256(filepath.Join(origin.Roots[0], f.Path)); err != nil || sum != f.SHA256 {
				return declined(message.New("terminal.source_changed", "path", f.Path))
			}
		}
		return nil
	})
}
