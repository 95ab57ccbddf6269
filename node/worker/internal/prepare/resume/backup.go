package resume

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/node/internal/resume"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/outputs"
)

// backUp copies the checkpoints outside the run directory that an attempt with the addition x may
// overwrite. A failed copy prevents the start only if the attempt is likely to start over.
func (h *Hook) backUp(ctx context.Context, o hook.Request, v fsm.View, x *fsm.Addition, found *resume.Checkpoints, res *start) error {
	risk := riskOf(o, v, x)
	if risk.From.IsZero() { // no attempt has started
		return nil
	}
	risk.Found = h.findOutside(ctx, o, risk, found, outputs.WrittenBefore(h.Node, &o.Attempt), res)
	risk.Found = slices.DeleteFunc(risk.Found, func(f resume.File) bool { // a copy hides them from the attempt
		return slices.ContainsFunc(o.Spec.Inputs, func(in fsm.Input) bool { return in.IsCopy() && in.Sub == "" && subpath.Within(f.Path, in.Path) })
	})
	expectsResume := risk.Resumes || via(x) != "" || res.Resumed != nil
	return h.copyAll(ctx, o, found.AtRisk(&res.inherited.facts, risk), expectsResume, res)
}

// maxBackupNotes is how many copies get a line of their own in the log.
const maxBackupNotes = 6

// copyAll makes the copies, and notes which files have one and which have not.
func (h *Hook) copyAll(ctx context.Context, o hook.Request, copies resume.Copies, expectsResume bool, res *start) error {
	all := resume.Backup{Attempt: o.Attempt.Number}
	left := copies.Left
	copied := 0
	for i, f := range slices.Concat(copies.Needed, copies.Extra) {
		if err := ctx.Err(); err != nil {
			return err
		}
		b := resume.Backup{Original: f.Path, Modified: f.Modified(), Attempt: all.Attempt, Evidence: f.Evidence}
		archive.Progress(ctx, archive.ReadingTime(f.Size()))
		switch err := h.copyDurably(ctx, f, filepath.Join(o.Place.Real, b.Path())); {
		case err == nil:
			res.inherited.facts.AddBackup(b)
			if copied++; copied <= maxBackupNotes {
				res.notes = append(res.notes, message.New("resume.backed_up", "path", f.Path, "command", b.Fetch(o.Experiment.ID)))
			}
		case i >= len(copies.Needed), f.Evidence == resume.Mentioned:
			left = append(left, f)
		case expectsResume, errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission): // or it is another run's
			res.notes = append(res.notes, message.New("resume.not_backed_up", "path", f.Path, "error", err))
		default:
			// The originals are intact, and each further try would leave more copies.
			err = errors.Join(err, os.RemoveAll(filepath.Join(o.Place.Real, all.Path())))
			return message.Err("resume.backup_failed", "path", f.Path, "error", err).Because(err)
		}
	}
	if copied > maxBackupNotes {
		res.notes = append(res.notes, message.New("resume.backed_up_all", "count", copied, "command", all.Fetch(o.Experiment.ID)))
	}
	if len(left) > 0 {
		res.notes = append(res.notes, message.New("resume.left_without_backup", "count", len(left), "path", left[0].Path))
	}
	return nil
}

func riskOf(o hook.Request, v fsm.View, x *fsm.Addition) (r resume.Risk) {
	for old := range v.Lineage(o.Experiment.ID) {
		if old.Number >= o.Attempt.Number || old.StartedAt.IsZero() {
			continue
		}
		if r.From.IsZero() {
			r.From = old.AssignedAt.Add(-clockSkew)
		}
		r.To = old.EndedAt.Add(clockSkew)
		r.Worked += old.EndedAt.Sub(old.StartedAt)
		r.Paused = old.Class == fsm.ClassPaused
		sameArguments := via(old.Addition) == via(x) && (via(x) != fsm.ViaCommand || old.OnResume == o.Spec.OnResume)
		if sameArguments && old.Verdict != "" {
			r.Resumes = old.Verdict == fsm.VerdictResumed
		}
	}
	return r
}

// via returns how x is added, or "" if nothing is.
func via(x *fsm.Addition) string {
	if x == nil {
		return ""
	}
	return x.Via
}

// copyDurably makes a copy that survives a power cut, which the original's replacement may too.
func (h *Hook) copyDurably(ctx context.Context, f resume.File, to string) error {
	dir := filepath.Dir(to)
	// An interrupted preparation may have left a part of the copy.
	if err := errors.Join(atomicfile.MkdirAll(dir, 0o700), os.RemoveAll(to)); err != nil {
		return err
	}
	if h.Budget != nil && h.Budget.Claim(ctx, diskbudget.Run, f.Size()) > 0 {
		return syscall.ENOSPC
	}
	if err := fsutil.CopyFile(f.Real, to, 0o600, func(out *os.File) error { return out.Sync() }); err != nil {
		return err
	}
	return errors.Join(os.Chtimes(to, f.Modified(), f.Modified()), atomicfile.SyncDir(dir))
}

// gatherOverwritten adds the outside checkpoints of the furthest attempt to gatheredDir, from the
// backups of the attempt after it. It reports false if there are some that the program cannot be
// given: it would then load those of a later attempt, and needs that one's other files.
func (h *Hook) gatherOverwritten(ctx context.Context, o hook.Request, v fsm.View, furthest *fsm.Attempt) (bool, error) {
	attempts := slices.Collect(v.Lineage(o.Experiment.ID))
	next := attempts[slices.IndexFunc(attempts, func(a *fsm.Attempt) bool {
		return a.Number > furthest.Number && !a.StartedAt.IsZero() // there is one that started over
	})]
	dir := filepath.Join(h.path(o, fetchedDir), "backups")
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return false, err
	}
	_, err := h.source.Restore(ctx, runs.Of(next), dir, func(name string) bool { return !runs.IsBackup(name) && name != runs.FactsFile })
	if errors.Is(err, archive.ErrWrite) {
		return false, err
	}
	if err != nil {
		return !furthest.SavesElsewhere(), ctx.Err()
	}
	hasState, hadOther, err := keepObserved(dir)
	switch {
	case err != nil:
		return false, err
	case !hasState:
		return !hadOther || !furthest.SavesElsewhere(), nil
	case !takesOwnCheckpoint(o) || len(o.Attempt.Gang) > 0:
		return false, nil
	}
	return true, moveInto(dir, h.path(o, gatheredDir))
}

// keepObserved leaves only the run's own saves among restored backups, so that it never continues
// another run. It reports whether a program may resume from a remaining file, and from a removed
// one.
func keepObserved(dir string) (hasState, hadOther bool, _ error) {
	facts, err := takeFacts(dir)
	if err != nil {
		return false, false, err
	}
	isObserved := map[string]bool{}
	for _, b := range facts.Backups() {
		isObserved[b.Path()] = b.Evidence == resume.Observed
	}
	err = walkFiles(dir, func(name string, _ fs.FileInfo) error {
		isState := saves.MayResume(resume.ShortName(name))
		if isObserved[name] {
			hasState = hasState || isState
			return nil
		}
		hadOther = hadOther || isState
		return os.Remove(filepath.Join(dir, name))
	})
	return hasState, hadOther, err
}

// takesOwnCheckpoint reports whether on_resume has a placeholder that can match a file of the run.
func takesOwnCheckpoint(o hook.Request) bool {
	words, _ := spec.OnResumeWords(&o.Spec, o.Experiment.Ordinal, o.Place.Visible) // Prestart reports it
	return slices.ContainsFunc(words, func(word string) bool {
		match := spec.CheckpointPlaceholder().FindStringSubmatch(word)
		return match != nil && !path.IsAbs(match[1])
	})
}
