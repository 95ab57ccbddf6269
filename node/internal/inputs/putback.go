package inputs

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/runfiles"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server"
)

// errDeclined is the cause of the errors which say why files stay where they are, for good.
var errDeclined = errors.New("not put back")

// putBack puts what a completed run has written into its data into the submitter's directories,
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
	b := &basis{terminals: t, experiment: e, owner: owner, written: map[string]bool{}, intact: map[string]bool{}}
	all := v.ToPutBack(e)
	files := make([][]runfiles.WrittenFile, len(all))
	for i, w := range all {
		if files[i], err = runfiles.ListWritten(ctx, t.opts.Runs, v.Attempt(e.Token), w); err != nil {
			return err
		}
		for _, f := range files[i] {
			b.written[path.Join(w.Destination(v.Spec(e)), f.Name)] = true
		}
	}
	unlock, err := t.lockDirectories(ctx, e.User, v.Spec(e))
	if err != nil {
		return err
	}
	defer unlock()
	if err := b.checkSources(ctx); err != nil {
		return err
	}
	if err := b.checkData(ctx); err != nil {
		return err
	}
	for i, w := range all {
		if err := b.deliver(ctx, w, files[i], report); err != nil {
			return err
		}
	}
	if len(b.rebuilt) > 0 {
		report.Reason = message.New("terminal.rebuilt", "paths", message.Clip(strings.Join(b.rebuilt, ", "), 500))
	} else if b.hasSurplus {
		report.Reason = cmp.Or(report.Reason, message.New("terminal.removed"))
	}
	return nil
}

func declined(why message.Message) error { return (&message.Error{Message: why}).Because(errDeclined) }

// deliver puts the files of w into their directory.
func (b *basis) deliver(ctx context.Context, w fsm.Written, files []runfiles.WrittenFile, report *fsm.ReportPutBack) error {
	d := &delivery{source: b.opts.Runs, owner: b.owner, dir: w.Destination(b.view().Spec(b.experiment)), experiment: b.experiment.ID, intact: b.intact}
	files, err := b.withoutRebuilt(ctx, w, d.dir, files)
	if err != nil {
		return err
	}
	if w.Tree == "" && w.To == "" { // a run has not seen what is at To, so it replaces nothing there
		if err := b.compareOwn(d.dir, files); err != nil {
			return err
		}
		// The directory itself may be new.
		for i := range files {
			files[i].Name = path.Join(path.Base(d.dir), files[i].Name)
		}
		d.dir = path.Dir(d.dir)
	}
	// The transfer may take long, so the sources are compared after it too.
	err = d.put(ctx, d.unitsOf(files), func() error { return b.checkSources(ctx) })
	report.Changed = report.Changed || d.changed
	if d.left != "" {
		report.Reason = cmp.Or(report.Reason, message.New("terminal.data_changed", "path", d.left))
	}
	return err
}
