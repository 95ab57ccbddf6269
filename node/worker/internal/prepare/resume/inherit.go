package resume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/resume"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// Restorer fetches the directories of ended attempts from any machine that has them.
type Restorer interface {
	// Restore writes a consistent state of a run's files into the new directory into, except for
	// those that skip selects. The error
	// wraps fs.ErrNotExist if no machine has the run, and archive.ErrWrite if the destination
	// fails.
	Restore(ctx context.Context, run runs.Ref, into string, skip func(path string) bool) (archive.Restored, error)
}

// Directories in the run directory of a later attempt.
const (
	// gatheredDir collects the files of earlier attempts until they are moved into place.
	gatheredDir = layout.OwnPrefix + "-gathered"
	// fetchedDir receives the files of earlier attempts, in one subdirectory each.
	fetchedDir = layout.OwnPrefix + "-fetched"
	// previousDir holds CVLAB_PREVIOUS_DIR, unless an earlier attempt's own directory can be used.
	previousDir = layout.OwnPrefix + "-previous"
)

const (
	// maxPatience limits how long an experiment waits for files that are unreachable.
	maxPatience = time.Hour
	// shortPatience is the longest wait during which the attempt keeps its GPUs.
	shortPatience = time.Minute
	// lookAgain is the interval between requests during such a wait.
	lookAgain = 2 * time.Second
	// maxPrevious is the maximum size in bytes of a second copy for CVLAB_PREVIOUS_DIR.
	maxPrevious = 20 << 30
)

// inherited is what gather passes to the later steps.
type inherited struct {
	inPlace bool         // the files go into the run directory
	fresh   bool         // the user asked for a start without files and checkpoints
	from    *fsm.Attempt // the newest attempt that supplied files
	intact  bool         // its directory on this machine has exactly those files
	// furthest is the attempt that is preferred to later ones, or zero.
	furthest fsm.Token
	bytes    int64
	deleted  []string // inputs that earlier attempts deleted
	omitted  []omission
	shared   map[string]bool // paths that came from rank 0, on other ranks
	facts    resume.Facts    // of from
	output   string          // of from, without its middle
}

// fromFurthest reports whether the files are those of an attempt that was preferred to later ones.
func (x *inherited) fromFurthest() bool { return x.from != nil && x.from.Token == x.furthest }

// lacksSave reports whether the earlier attempts have certainly passed on no checkpoint.
func (x *inherited) lacksSave(in *runs.Inputs) bool {
	for name, f := range in.Files {
		if f.Origin != runs.FromSubmission && !runs.Bookkeeping(name) && saves.MayHoldProgress(name) {
			return false
		}
	}
	return !x.facts.HasSaves()
}

// gather decides how an attempt starts, and collects the files of its ancestors in gatheredDir.
func (h *Hook) gather(ctx context.Context, o hook.Request, res *start) error {
	if o.Attempt.Number <= 1 {
		return nil
	}
	return o.WhileWanted(ctx, h.Replica, func(ctx context.Context) error {
		v, a, err := o.Decided(ctx, h.Replica)
		if err != nil {
			return err
		}
		ancestors := v.Ancestors(a)
		x := &res.inherited
		if len(ancestors) == 0 {
			return nil
		}
		follows := a.Rank(h.Replica.ID()) > 0
		switch refusal := v.Refusal(a); {
		case o.Experiment.ResumeMode(&o.Spec) == fsm.ResumeClean:
			res.Clean = message.New("resume.clean_option")
			x.fresh = true
		case refusal != nil:
			res.Clean = message.New("resume.clean_refused", "attempt", refusal.Number)
		case follows && a.Restored != nil:
			x.inPlace = true
			ancestors = slices.DeleteFunc(ancestors, func(old *fsm.Attempt) bool { return a.Restored.Token.Less(old.Token) })
		case !follows:
			x.inPlace = h.source != nil
		}
		if err := h.clear(o); err != nil {
			return err
		}
		if !x.inPlace {
			return nil
		}
		if sources := v.Sources(a); !follows && sources[0].Token != ancestors[0].Token {
			usable, err := h.gatherOverwritten(ctx, o, v, sources[0])
			if err != nil {
				return fmt.Errorf("restore the checkpoints of attempt %d: %w", sources[0].Number, err)
			}
			if usable {
				ancestors = sources
				x.furthest = sources[0].Token
			} else {
				res.notes = append(res.notes, message.New("resume.furthest_overwritten", "attempt", sources[0].Number))
			}
		}
		if err := h.collect(ctx, o, ancestors, x); err != nil || x.from != nil || follows {
			return err
		}
		if original := v.Continued(&o.Experiment); original != nil && ancestors[len(ancestors)-1].Experiment != a.Experiment {
			return lacksOriginal(o, original, x)
		}
		return h.dropStaging(o) // backups are of no use without the facts of their attempt
	})
}

// lacksOriginal returns the error for a continuation that has found no files. Unlike a retry, it
// was not submitted to train from the beginning.
func lacksOriginal(o hook.Request, original *fsm.Attempt, x *inherited) error {
	why := message.All(describe(x.omitted, pathsInState))
	if why.IsZero() {
		why = message.New("continue.no_files_left")
	}
	return message.Err("continue.files_unavailable", "original", original.Experiment, "why", why, "experiment", o.Experiment.ID)
}

// collect fills gatheredDir. A rank of a gang gets the files that it wrote itself, and beneath them
// those of rank 0, as on a shared disk.
func (h *Hook) collect(ctx context.Context, o hook.Request, ancestors []*fsm.Attempt, x *inherited) error {
	rank := o.Attempt.Rank(h.Replica.ID())
	if rank <= 0 {
		return h.collectRank(ctx, o, ancestors, 0, x)
	}
	gathered := h.path(o, gatheredDir)
	var ofRank inherited
	if err := h.collectRank(ctx, o, ancestors, rank, &ofRank); err != nil {
		return err
	}
	x.bytes = ofRank.bytes
	x.deleted = ofRank.deleted
	x.omitted = ofRank.omitted
	own := map[string]bool{}
	if err := walkFiles(gathered, func(name string, _ fs.FileInfo) error { own[name] = true; return nil }); err != nil {
		return err
	}
	if err := h.collectRank(ctx, o, ancestors, 0, x); err != nil {
		return err
	}
	x.facts.AddMachine(&ofRank.facts)
	if x.inPlace && len(ancestors) > 0 && x.from != ancestors[0] {
		return hook.NotHere(message.Err("resume.rank_lacks_files", "attempt", ancestors[0].Number))
	}
	x.intact = false
	x.shared = map[string]bool{}
	return walkFiles(gathered, func(name string, _ fs.FileInfo) error { x.shared[name] = !own[name]; return nil })
}

// fetch restores one rank of an attempt. If patient, it waits for unreachable files, or returns
// hook.ErrUnavailable so that the experiment waits in the queue.
func (h *Hook) fetch(ctx context.Context, o hook.Request, old *fsm.Attempt, rank int, into string, patient bool) (archive.Restored, error) {
	for {
		archive.Progress(ctx, lookAgain)
		if err := errors.Join(os.RemoveAll(into), os.MkdirAll(filepath.Dir(into), 0o755)); err != nil {
			return archive.Restored{}, fmt.Errorf("%w: %w", archive.ErrWrite, err)
		}
		got, err := h.source.Restore(ctx, runs.OfRank(old, rank), into, func(path string) bool { return isOwn(path, &o.Spec) })
		if errors.Is(err, archive.ErrWrite) {
			return got, fmt.Errorf("restore the files of attempt %d: %w", old.Number, err)
		}
		if err == nil && !layout.HasManifest(into) {
			for _, name := range []string{layout.ResumeNote, layout.GangNote} {
				_ = os.Remove(filepath.Join(into, name)) // most attempts have none
			}
		}
		if err == nil || !patient || errors.Is(err, fs.ErrNotExist) || ctx.Err() != nil {
			return got, err
		}
		switch left := time.Until(waitUntil(h.Replica.View(), o.Experiment.ID, old)); {
		case left <= 0:
			return got, err
		case left > shortPatience:
			return got, hook.NotHere(message.Err("resume.waiting_for_files", "attempt", old.Number, "node", h.nodeName(old), "limit", left.Round(time.Minute)))
		}
		if err := backoff.Sleep(ctx, lookAgain); err != nil {
			return got, err
		}
	}
}

// waitUntil returns when an experiment stops waiting for the files of an attempt. It waits no
// longer than repeating the work would take, and not for a machine that was removed.
func waitUntil(v fsm.View, experiment uint64, old *fsm.Attempt) time.Time {
	if n := v.Node(old.Node); n == nil || n.Removed {
		return time.Time{}
	}
	worked := old.EndedAt.Sub(old.StartedAt)
	if old.Class == fsm.ClassNodeLost && old.Offline == 0 { // the loss was noticed later
		worked -= time.Duration(old.Lease) + time.Minute
	}
	for a := range v.Attempts(experiment) {
		if a.Number > old.Number {
			return a.AssignedAt.Add(min(worked, maxPatience))
		}
	}
	return time.Time{}
}

func (h *Hook) lost(old *fsm.Attempt, err error) message.Message {
	if errors.Is(err, fs.ErrNotExist) {
		return message.New("resume.files_lost", "attempt", old.Number, "node", h.nodeName(old))
	}
	return message.New("resume.files_unreachable", "attempt", old.Number, "node", h.nodeName(old))
}

func (h *Hook) nodeName(a *fsm.Attempt) string {
	if n := h.Replica.View().Node(a.Node); n != nil {
		return n.Name
	}
	return a.Node
}

// isOwn reports whether a path of an earlier attempt is cvlab's own, or a cache, and not inherited.
func isOwn(path string, s *fsm.Spec) bool {
	switch {
	case path == runs.InputsFile, path == runs.InheritedFile, path == runs.FactsFile: // read and removed
		return false
	case path == runs.LayersFile:
		return false
	case runs.IsOutside(path), s.Code != "" && subpath.Within(path, layout.CodeDir+"/.git"):
		return true
	}
	return runs.Bookkeeping(path) || runs.IsBackup(path) || slices.Contains(strings.Split(path, "/"), "__pycache__")
}

// place moves the gathered files into the run directory, and sets CVLAB_PREVIOUS_DIR.
func (h *Hook) place(ctx context.Context, o hook.Request, res *start) error {
	if o.Attempt.Number <= 1 {
		return nil
	}
	if !res.Clean.IsZero() {
		res.Anew = message.Message{}
	}
	if res.inherited.inPlace {
		if err := h.placeGathered(ctx, o, res); err != nil {
			return err
		}
	}
	if res.Resumed != nil || o.Spec.NeedsKit() {
		return nil
	}
	return o.WhileWanted(ctx, h.Replica, func(ctx context.Context) error {
		h.offerPrevious(ctx, o, res)
		return h.dropStaging(o)
	})
}

// placeGathered installs the gathered files, and reports what the attempt starts with.
func (h *Hook) placeGathered(ctx context.Context, o hook.Request, res *start) error {
	x := &res.inherited
	missing := message.All(describe(x.omitted, pathsInState))
	res.notes = append(res.notes, describe(x.omitted, pathsInOutput)...)
	newest, err := install(o.Place.Real, o.Job.Dir, res, x.deleted, func(name string) runs.Origin {
		if x.shared[name] {
			return runs.FromRankZero
		}
		return runs.FromAttempt
	})
	if err = errors.Join(err, h.dropStaging(o)); err != nil {
		return fmt.Errorf("restore the files of earlier attempts: %w", err)
	}
	if res.Resumed == nil && !res.unusable {
		res.Anew = message.New("resume.no_files")
	}
	switch {
	case !newest.IsZero():
		res.Restored = &fsm.Restored{Token: x.from.Token, At: newest.UTC(), Missing: missing, Furthest: x.fromFurthest()}
		res.Restored.NoSave = x.lacksSave(res.inputs)
		if x.fromFurthest() {
			res.notes = append(res.notes, message.New("resume.furthest", "attempt", x.from.Number))
		}
		if res.unusable && missing.IsZero() {
			res.Restored.Missing = res.Anew
		}
		res.Anew = message.Message{}
		h.Logger.InfoContext(ctx, "restored the files of earlier attempts", "token", o.Attempt.Token.String(), "of_attempt", x.from.Number, "as_of", newest)
	case res.Resumed == nil && !res.unusable && !missing.IsZero():
		res.Anew = missing
	}
	return nil
}

// offerPrevious sets CVLAB_PREVIOUS_DIR to a directory with the files of the earlier attempts. It
// cannot be the run directory itself, because scripts copy from one to the other. The attempt
// starts even if this fails.
func (h *Hook) offerPrevious(ctx context.Context, o hook.Request, res *start) {
	dir, err := h.previous(ctx, o, res)
	if err != nil {
		h.Logger.InfoContext(ctx, "starting without CVLAB_PREVIOUS_DIR", "token", o.Attempt.Token.String(), "error", errors.Join(err, os.RemoveAll(h.path(o, previousDir))))
		return
	}
	start, err := filepath.Rel(h.path(o, "."), o.Job.Dir)
	if dir != "" && err == nil {
		res.added.Set("CVLAB_PREVIOUS_DIR", filepath.Join(dir, start))
	}
}

// previous returns a directory with the layout of a run directory, or "" if there are no files.
func (h *Hook) previous(ctx context.Context, o hook.Request, res *start) (string, error) {
	x := res.inherited
	v := h.Replica.View()
	ancestors := v.Ancestors(&o.Attempt)
	if len(ancestors) == 0 {
		return "", nil
	}
	// Only the last attempt that ran is certain to keep all files in its directory.
	last := ancestors[0]
	usable := last.Node == h.Replica.ID() && !last.FilesDeleted && v.Refusal(&o.Attempt) == nil
	if x.from != nil {
		usable = x.intact && x.from.Token == last.Token
		ancestors = slices.DeleteFunc(ancestors, func(a *fsm.Attempt) bool { return a.Number > x.from.Number })
	}
	isOwn := last.Experiment == o.Experiment.ID // a job must not change another run
	switch local := h.Dirs.RunDir(last.Experiment, last.Number); {
	case x.inPlace && x.from == nil:
		return "", nil
	case usable && isOwn && fsutil.IsDir(local) && layout.OwnedBy(local, o.Job.Account):
		return local, nil
	case h.source == nil:
		return "", nil
	case x.bytes > maxPrevious:
		return "", fmt.Errorf("the files exceed %d GiB", maxPrevious>>30)
	}
	var again inherited
	if err := h.collect(ctx, o, ancestors, &again); err != nil || again.from == nil {
		return "", err
	}
	return h.path(o, previousDir), os.Rename(h.path(o, gatheredDir), h.path(o, previousDir))
}

func (h *Hook) path(o hook.Request, name string) string {
	return filepath.Join(h.Dirs.RunDir(o.Attempt.Experiment, o.Attempt.Number), name)
}

// clear removes what an interrupted start has left.
func (h *Hook) clear(o hook.Request) error {
	if err := errors.Join(h.dropStaging(o), os.RemoveAll(h.path(o, previousDir))); err != nil {
		return fmt.Errorf("clear the run directory: %w", err)
	}
	return nil
}

func (h *Hook) dropStaging(o hook.Request) error {
	return errors.Join(os.RemoveAll(h.path(o, gatheredDir)), os.RemoveAll(h.path(o, fetchedDir)))
}

// Abandon removes the copies of an attempt that could not be prepared, since they may be large.
func (h *Hook) Abandon(ctx context.Context, o hook.Request) {
	if err := h.clear(o); err != nil {
		h.Logger.InfoContext(ctx, "failed to remove the files copied from earlier attempts", "token", o.Attempt.Token.String(), "error", err)
	}
}
