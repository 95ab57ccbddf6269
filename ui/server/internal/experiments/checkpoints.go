package experiments

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/pick"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// DeleteCheckpoints deletes the checkpoints of runs on all machines, except for the best ones.
func (s *Handlers) DeleteCheckpoints(w http.ResponseWriter, r *http.Request, q api.DeleteCheckpointsRequest) error {
	ids, err := s.selected(r, api.BulkRequest{IDs: q.IDs, Select: q.Select})
	if err != nil {
		return err
	}
	v := s.View(r)
	caller := handler.CallerOf(r)
	d := &checkpointDeletion{
		Picker:   pick.Picker{View: v, Charts: s.Charts, Files: s.Gate.ForUser(caller.User, handler.IsAdmin(v, caller))},
		rankings: analysis.ProjectRankings(v), users: v.UnfinishedUsers(), isSelection: q.Select != nil,
		isReviewed: q.DryRun || q.Listed != "",
		command:    fsm.DeleteCheckpoints{Seen: v.Index()},
	}
	for e := range v.Experiments() {
		if (e.Status == fsm.Failed || e.Status == fsm.Cancelled) && e.FilesDeleted == nil && len(v.Spec(e).Files) > 0 {
			d.retriable = append(d.retriable, e)
		}
	}
	d.addRuns(r.Context(), slices.Compact(slices.Sorted(slices.Values(ids))), q.SpareKept)
	if err := r.Context().Err(); err != nil {
		return fmt.Errorf("list checkpoints: %w", err)
	}
	out := d.out
	out.Listed = d.fingerprint()
	switch {
	case q.Listed != "" && q.Listed != out.Listed:
		return api.NewError(http.StatusConflict, message.New("files.list_changed"))
	case len(out.Runs) == 0 && len(d.skipped) == 0:
		return api.NewError(http.StatusNotFound, message.New("api.no_files_selected"))
	case len(out.Runs) == 0:
		return api.NewError(http.StatusConflict, abridged(d.skipped))
	case !q.DryRun:
		if _, err := s.Commit(w, r, &d.command); err != nil {
			return err
		}
	}
	out.Message = out.Codes.Say("message", abridged(slices.Concat(d.skipped, d.warnings)))
	return handler.Answer(w, http.StatusOK, out)
}

// abridged joins the first of some messages, and counts the others.
func abridged(all []message.Message) message.Message {
	if more := len(all) - keptNamed; more > 0 {
		return message.New("state.and_more", "messages", message.All(all[:keptNamed]), "more", more)
	}
	return message.All(all)
}

// checkpointDeletion collects the files that one request deletes.
type checkpointDeletion struct {
	pick.Picker
	rankings *analysis.Rankings
	users    map[uint64]uint64 // see UnfinishedUsers
	// retriable holds the unsuccessful runs that take files from others.
	retriable []*fsm.Experiment
	// isSelection is set if the runs were not named, so that those with nothing to delete are
	// normal.
	isSelection bool
	// isReviewed is set if nothing is deleted unless the user has seen the list.
	isReviewed bool

	command           fsm.DeleteCheckpoints
	count             int // of the files in command
	out               api.DeletedCheckpoints
	skipped, warnings []message.Message
}

func (d *checkpointDeletion) addRuns(ctx context.Context, ids []uint64, spareKept bool) {
	ids = slices.DeleteFunc(ids, func(id uint64) bool { return !d.mayDelete(id) })
	keep, best := keptAmong(d.View, ids)
	for _, id := range ids {
		e := d.View.Experiment(id)
		files, why := d.surplus(ctx, e)
		if !why.IsZero() {
			d.skipped = append(d.skipped, why)
			continue
		}
		if !slices.ContainsFunc(files, func(f *pick.Saved) bool { return f.Stays.IsZero() }) {
			d.skipNamed(message.New("files.no_others", "experiment", id))
			continue
		}
		isKept, isBest := slices.Contains(keep, id), slices.Contains(best, id)
		if isKept {
			d.out.Keep = append(d.out.Keep, id)
		}
		if isBest {
			d.out.Best = append(d.out.Best, id)
		}
		if spareKept && (isKept || isBest) {
			continue
		}
		if !d.addRun(e, files) {
			d.skipped = slices.Insert(d.skipped, 0, message.New("files.more_remain", "most", fsm.MaxDeletedFiles))
			return
		}
	}
	if len(d.out.Runs) == 0 && len(d.out.Keep)+len(d.out.Best) > 0 {
		d.skipped = append(d.skipped, message.New("storage.all_spared"))
	}
}

// mayDelete applies the rules for deleting all files of a run.
func (d *checkpointDeletion) mayDelete(id uint64) bool {
	e := d.View.Experiment(id)
	if e == nil {
		d.skipped = append(d.skipped, message.New("state.experiment_not_found", "experiment", id))
		return false
	}
	why := d.View.KeepsFiles(e, d.users)
	switch {
	case why.IsZero():
		return true
	case e.HasFiles():
		d.skipped = append(d.skipped, why)
	default:
		d.skipNamed(why)
	}
	return false
}

// skipNamed reports why a run has nothing to delete, if the request has named it.
func (d *checkpointDeletion) skipNamed(why message.Message) {
	if !d.isSelection {
		d.skipped = append(d.skipped, why)
	}
}

// surplus returns the checkpoints of a run, or the reason why all of them stay.
func (d *checkpointDeletion) surplus(ctx context.Context, e *fsm.Experiment) ([]*pick.Saved, message.Message) {
	if pick.AwaitsResults(d.View, e) {
		return nil, message.New("files.unread", "experiment", e.ID)
	}
	if !d.HasFinalFiles(ctx, e) {
		return nil, message.New("files.unreachable", "experiment", e.ID)
	}
	b := d.View.Batch(e.Batch)
	files, err := d.Surplus(ctx, e, analysis.SweepRanking(d.View, b, analysis.Members(d.View, b), d.rankings.Of(e)), d.isReviewed)
	refusal, isRefused := errors.AsType[*api.Error](err)
	switch {
	case isRefused:
		return nil, message.New("files.no_best", "experiment", e.ID, "reason", refusal.Codes["detail"])
	case errors.Is(err, pick.ErrTooManyFiles):
		return nil, message.New("files.no_best", "experiment", e.ID, "reason", message.Of(pick.ErrTooManyFiles))
	case err != nil:
		return nil, message.New("files.unreachable", "experiment", e.ID)
	}
	return files, message.Message{}
}

// addRun adds the files of a run that can be deleted, and reports whether all of them have fit.
func (d *checkpointDeletion) addRun(e *fsm.Experiment, files []*pick.Saved) (isComplete bool) {
	isComplete = true
	run := api.RunCheckpoints{Experiment: e.ID, Keep: []api.CheckpointFile{}}
	byAttempt := map[fsm.Token][]fsm.DeletedFile{}
	for _, f := range files {
		shown := api.CheckpointFile{Path: f.Path, Bytes: f.Bytes}
		switch {
		case !f.Stays.IsZero():
			shown.Reason = shown.Codes.Say("reason", f.Stays)
			run.Keep = append(run.Keep, shown)
		case d.count+len(f.Versions) > fsm.MaxDeletedFiles:
			isComplete = false
		default:
			for token, version := range f.Versions {
				byAttempt[token] = append(byAttempt[token], version)
			}
			d.count += len(f.Versions)
			d.out.Bytes += f.Bytes
			run.Delete = append(run.Delete, shown)
		}
	}
	if len(run.Delete) == 0 {
		return isComplete
	}
	for a := range d.View.Attempts(e.ID) {
		if list := byAttempt[a.Token]; len(list) > 0 {
			d.command.Attempts = append(d.command.Attempts, fsm.AttemptFiles{Token: a.Token, Files: list})
		}
	}
	d.out.Experiments = append(d.out.Experiments, e.ID)
	d.out.Runs = append(d.out.Runs, run)
	d.warn(e, run.Delete)
	return isComplete
}

// warn names the retries that would need a deleted file: that of the run, and those of its users.
func (d *checkpointDeletion) warn(e *fsm.Experiment, deleted []api.CheckpointFile) {
	if e.Outcome() != fsm.Completed {
		d.warnings = append(d.warnings, message.New("files.retry_affected", "experiment", e.ID))
	}
	isDeleted := func(f fsm.EarlierFile) bool {
		return f.Experiment == e.ID && slices.ContainsFunc(deleted, func(x api.CheckpointFile) bool { return subpath.Within(x.Path, f.Path) })
	}
	for _, user := range d.retriable {
		if slices.ContainsFunc(d.View.Spec(user).Files, isDeleted) {
			d.warnings = append(d.warnings, message.New("storage.needed_by_retry", "by", user.ID, "status", message.Word(user.Status), "experiment", e.ID))
		}
	}
}

// fingerprint identifies the files that are deleted.
func (d *checkpointDeletion) fingerprint() string {
	sum := sha256.New()
	for _, a := range d.command.Attempts {
		for _, f := range a.Files {
			fmt.Fprintf(sum, "%s %q %d\n", a.Token, f.Path, f.Size)
		}
	}
	return hex.EncodeToString(sum.Sum(nil)[:16])
}
