package prepare

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
	"github.com/deveronica/cvlab/ui/metrics"
)

// Restorer fetches the directories of ended attempts from any machine that has them.
type Restorer interface {
	// Restore writes a consistent state of a run's files into the new directory into, except for
	// those that skip selects. The error
	// wraps fs.ErrNotExist if no machine has the run, and archive.ErrWrite if the destination fails.
	Restore(ctx context.Context, run runs.Ref, into string, skip func(path string) bool) (archive.Restored, error)
}

// Directories in the run directory of a later attempt.
const (
	// ownPrefix starts the top-level names that belong to cvlab and to one attempt.
	ownPrefix = ".cvlab"
	// gatheredDir collects the files of earlier attempts until they are moved into place.
	gatheredDir = ownPrefix + "-gathered"
	// fetchedDir receives the files of one earlier attempt.
	fetchedDir = ownPrefix + "-fetched"
	// previousDir holds CVLAB_PREVIOUS_DIR, unless an earlier attempt's own directory can be used.
	previousDir = ownPrefix + "-previous"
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

// heir starts a later attempt with the files that earlier attempts wrote. It works in two steps:
// gather fetches them before anything else, because the attempt may have to wait for them, and
// place moves them over the code.
type heir struct {
	source  Restorer
	dirs    *Layout
	replica *replica.Replica
	logger  *slog.Logger
}

// estate is what gather passes to the later steps.
type estate struct {
	inPlace bool         // the files go into the run directory
	fresh   bool         // the user asked for a start without files and checkpoints
	from    *fsm.Attempt // the newest attempt that supplied files
	local   string       // its directory on this machine, if that has all files
	missing message.Message
	shared  map[string]bool // paths that came from rank 0, on other ranks
}

// gather decides how an attempt starts, and collects the files of its ancestors in gatheredDir.
func (h *heir) gather(ctx context.Context, o Request, res *Result) error {
	if o.Attempt.Number <= 1 {
		return nil
	}
	return o.whileWanted(ctx, h.replica, func(ctx context.Context) error {
		v, a, err := o.decided(ctx, h.replica)
		if err != nil {
			return err
		}
		ancestors, x := v.Ancestors(a), &res.estate
		if len(ancestors) == 0 {
			return nil
		}
		follows := a.Rank(h.replica.ID()) > 0
		switch refusal := v.Refusal(a); {
		case o.Experiment.ResumeMode(&o.Spec) == fsm.ResumeClean:
			res.Clean, x.fresh = message.New("resume.clean_option"), true
		case refusal != nil:
			res.Clean = message.New("resume.clean_refused", "attempt", refusal.Number)
		case follows && a.Restored != nil:
			x.inPlace = true
			ancestors = slices.DeleteFunc(ancestors, func(old *fsm.Attempt) bool { return a.Restored.Token.Less(old.Token) })
		case !follows:
			x.inPlace = h.source != nil && v.Version() >= fsm.VersionOfResume
		}
		if err := h.clear(o); err != nil {
			return err
		}
		if !x.inPlace {
			return nil
		}
		return h.collect(ctx, o, ancestors, x)
	})
}

// decided waits until the replica has the attempt, and therefore everything before it. On the other
// ranks of a gang it also waits for the Start of rank 0, which decides how the gang resumes.
func (o Request) decided(ctx context.Context, r *replica.Replica) (fsm.View, *fsm.Attempt, error) {
	token, follows := o.Attempt.Token, o.Attempt.Rank(r.ID()) > 0
	known := r.Await(ctx, func(v fsm.View) bool {
		a := v.Attempt(token)
		return a != nil && (!follows || a.Parts()[0].State() != fsm.AttemptAssigned)
	})
	v := r.View()
	if a := v.Attempt(token); known && a != nil {
		return v, a, nil
	}
	if ctx.Err() != nil {
		return v, nil, context.Cause(ctx)
	}
	return v, nil, replica.ErrClosed
}

// collect fills gatheredDir. A rank of a gang gets the files that it wrote itself, and beneath them
// those of rank 0, as on a shared disk.
func (h *heir) collect(ctx context.Context, o Request, ancestors []*fsm.Attempt, x *estate) error {
	rank := o.Attempt.Rank(h.replica.ID())
	if rank <= 0 {
		return h.collectRank(ctx, o, ancestors, 0, x)
	}
	gathered := h.path(o, gatheredDir)
	if err := h.collectRank(ctx, o, ancestors, rank, &estate{}); err != nil {
		return err
	}
	own := map[string]bool{}
	if err := walkFiles(gathered, func(name string, _ fs.FileInfo) error { own[name] = true; return nil }); err != nil {
		return err
	}
	if err := h.collectRank(ctx, o, ancestors, 0, x); err != nil {
		return err
	}
	if x.inPlace && len(ancestors) > 0 && x.from != ancestors[0] {
		return notHere{message.Err("resume.rank_lacks_files", "attempt", ancestors[0].Number)}
	}
	x.local, x.shared = "", map[string]bool{}
	return walkFiles(gathered, func(name string, _ fs.FileInfo) error { x.shared[name] = !own[name]; return nil })
}

// collectRank adds the files of one rank to gatheredDir. The newest ancestor usually has them all.
// Older ones only fill in for a lost or partial copy, since they also have files that were deleted
// later.
func (h *heir) collectRank(ctx context.Context, o Request, ancestors []*fsm.Attempt, rank int, x *estate) error {
	fetched := h.path(o, fetchedDir)
	for _, old := range ancestors {
		if old.FilesDeleted || rank >= len(old.Parts()) {
			continue
		}
		got, err := h.fetch(ctx, o, old, rank, x.inPlace && x.from == nil)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, archive.ErrWrite), errors.Is(err, ErrUnavailable):
			return err
		case err != nil:
			h.logger.InfoContext(ctx, "cannot restore the files of an earlier attempt", "token", o.Attempt.Token.String(), "of_attempt", old.Number, "rank", rank, "error", err)
			if x.missing.IsZero() {
				x.missing = h.lost(old, err)
			}
			continue
		}
		if err := errors.Join(dropShared(fetched), moveInto(fetched, h.path(o, gatheredDir), keepAll)); err != nil {
			return fmt.Errorf("restore the files of attempt %d: %w", old.Number, err)
		}
		if x.local = ""; x.from == nil {
			x.from = old
			if x.missing.IsZero() {
				x.missing = describeTorn(got)
			}
			if old.Node == h.replica.ID() && got.Complete && len(got.Reverted)+len(got.LeftOut) == 0 {
				x.local = h.dirs.RunDir(old.Experiment, old.Number)
			}
		}
		if got.Complete && old.Restored != nil {
			break
		}
	}
	return nil
}

// fetch restores one rank of an attempt to fetchedDir. If patient, it waits for unreachable files,
// or returns ErrUnavailable so that the experiment waits in the queue.
func (h *heir) fetch(ctx context.Context, o Request, old *fsm.Attempt, rank int, patient bool) (archive.Restored, error) {
	into := h.path(o, fetchedDir)
	for {
		archive.Progress(ctx, lookAgain)
		if err := os.RemoveAll(into); err != nil {
			return archive.Restored{}, fmt.Errorf("%w: %w", archive.ErrWrite, err)
		}
		got, err := h.source.Restore(ctx, runs.OfRank(old, rank), into, func(path string) bool { return isOwn(path, old, &o.Spec) })
		if errors.Is(err, archive.ErrWrite) {
			return got, fmt.Errorf("restore the files of attempt %d: %w", old.Number, err)
		}
		if err == nil || !patient || errors.Is(err, fs.ErrNotExist) || ctx.Err() != nil {
			return got, err
		}
		switch left := time.Until(waitUntil(h.replica.View(), old)); {
		case left <= 0:
			return got, err
		case left > shortPatience:
			return got, notHere{message.Err("resume.waiting_for_files", "attempt", old.Number, "node", h.nodeName(old), "limit", left.Round(time.Minute))}
		}
		if err := backoff.Sleep(ctx, lookAgain); err != nil {
			return got, err
		}
	}
}

// waitUntil returns when an experiment stops waiting for the files of an attempt. It waits no longer
// than repeating the work would take, and not for a machine that was removed.
func waitUntil(v fsm.View, old *fsm.Attempt) time.Time {
	if n := v.Node(old.Node); n == nil || n.Removed {
		return time.Time{}
	}
	worked := old.EndedAt.Sub(old.StartedAt)
	if old.Class == fsm.ClassNodeLost { // the loss was noticed later
		worked -= time.Duration(old.Lease) + time.Minute
	}
	for a := range v.Attempts(old.Experiment) {
		if a.Number > old.Number {
			return a.AssignedAt.Add(min(worked, maxPatience))
		}
	}
	return time.Time{}
}

// describeTorn names a file whose last save was cut off. It returns zero if there is none.
func describeTorn(r archive.Restored) message.Message {
	switch {
	case len(r.Reverted) > 0:
		return message.New("resume.file_reverted", "path", fmt.Sprintf("%.200s", r.Reverted[0]))
	case len(r.LeftOut) > 0:
		return message.New("resume.file_left_out", "path", fmt.Sprintf("%.200s", r.LeftOut[0]))
	}
	return message.Message{}
}

func (h *heir) lost(old *fsm.Attempt, err error) message.Message {
	if errors.Is(err, fs.ErrNotExist) {
		return message.New("resume.files_lost", "attempt", old.Number, "node", h.nodeName(old))
	}
	return message.New("resume.files_unreachable", "attempt", old.Number, "node", h.nodeName(old))
}

func (h *heir) nodeName(a *fsm.Attempt) string {
	if n := h.replica.View().Node(a.Node); n != nil {
		return n.Name
	}
	return a.Node
}

// isOwn reports whether a path of an earlier attempt is cvlab's own, or a cache, and not inherited.
func isOwn(path string, old *fsm.Attempt, s *fsm.Spec) bool {
	parts := strings.Split(path, "/")
	switch top := parts[0]; {
	case path == runs.InheritedFile: // read by dropShared
		return false
	case strings.HasPrefix(top, ownPrefix), top == ResumeDir && old.Resumed != nil:
		return true
	case top == resumeFile, top == gangFile, top == metrics.SystemFile:
		return true
	case s.Code != "" && top == codeDir && len(parts) > 1 && (parts[1] == ".git" || parts[1] == ownPrefix):
		return true
	}
	return slices.Contains(parts, "__pycache__") || strings.HasPrefix(parts[len(parts)-1], archive.Announcement)
}

// place moves the gathered files into the run directory, and sets CVLAB_PREVIOUS_DIR.
func (h *heir) place(ctx context.Context, o Request, res *Result) error {
	if o.Attempt.Number <= 1 {
		return nil
	}
	if res.Resumed == nil && !o.Spec.NeedsKit() {
		if err := o.whileWanted(ctx, h.replica, func(ctx context.Context) error { h.offerPrevious(ctx, o, res); return nil }); err != nil {
			return err
		}
	}
	x := &res.estate
	if !x.inPlace {
		if !res.Clean.IsZero() {
			res.Anew = message.Message{}
		}
		return h.dropStaging(o)
	}
	newest, err := install(h.path(o, gatheredDir), h.path(o, "."), x.shared)
	if err = errors.Join(err, h.dropStaging(o)); err != nil {
		return fmt.Errorf("restore the files of earlier attempts: %w", err)
	}
	if res.Resumed == nil && !res.unusable {
		res.Anew = message.New("resume.no_files")
	}
	switch {
	case !newest.IsZero():
		res.Restored = &fsm.Restored{Token: x.from.Token, At: newest.UTC(), Missing: x.missing}
		if res.unusable && x.missing.IsZero() {
			res.Restored.Missing = res.Anew
		}
		res.Anew = message.Message{}
		h.logger.InfoContext(ctx, "restored the files of earlier attempts", "token", o.Attempt.Token.String(), "of_attempt", x.from.Number, "as_of", newest)
	case res.Resumed == nil && !res.unusable && !x.missing.IsZero():
		res.Anew = x.missing
	}
	return nil
}

// offerPrevious sets CVLAB_PREVIOUS_DIR to a directory with the files of the earlier attempts. It
// cannot be the run directory itself, because scripts copy from one to the other. The attempt starts
// even if this fails.
func (h *heir) offerPrevious(ctx context.Context, o Request, res *Result) {
	dir, err := h.previous(ctx, o, res)
	if err != nil {
		h.logger.InfoContext(ctx, "starting without CVLAB_PREVIOUS_DIR", "token", o.Attempt.Token.String(), "error", errors.Join(err, os.RemoveAll(h.path(o, previousDir))))
		return
	}
	start, err := filepath.Rel(h.path(o, "."), res.Job.Dir)
	if dir != "" && err == nil {
		res.Job.Env = append(res.Job.Env, "CVLAB_PREVIOUS_DIR="+filepath.Join(dir, start))
	}
}

// previous returns a directory with the layout of a run directory, or "" if there are no files.
func (h *heir) previous(ctx context.Context, o Request, res *Result) (string, error) {
	x, gathered, copied := res.estate, h.path(o, gatheredDir), h.path(o, previousDir)
	v := h.replica.View()
	ancestors := v.Ancestors(&o.Attempt)
	if !x.inPlace && len(ancestors) > 0 && !ancestors[0].FilesDeleted && ancestors[0].Node == h.replica.ID() {
		x.local = h.dirs.RunDir(o.Attempt.Experiment, ancestors[0].Number)
	}
	if x.local != "" && isDir(x.local) && ownedBy(x.local, res.Job.Account) {
		return x.local, nil
	}
	if !x.inPlace && h.source != nil {
		if err := h.collectRank(ctx, o, ancestors, 0, &x); err != nil {
			return "", err
		}
	}
	switch {
	case x.from == nil:
		return "", nil
	case !x.inPlace:
		return copied, os.Rename(gathered, copied)
	}
	return copied, cloneTree(ctx, gathered, copied, maxPrevious)
}

func (h *heir) path(o Request, name string) string {
	return filepath.Join(h.dirs.RunDir(o.Attempt.Experiment, o.Attempt.Number), name)
}

// clear removes what an interrupted start has left.
func (h *heir) clear(o Request) error {
	if err := errors.Join(h.dropStaging(o), os.RemoveAll(h.path(o, previousDir))); err != nil {
		return fmt.Errorf("clear the run directory: %w", err)
	}
	return nil
}

func (h *heir) dropStaging(o Request) error {
	return errors.Join(os.RemoveAll(h.path(o, gatheredDir)), os.RemoveAll(h.path(o, fetchedDir)))
}

// abandon removes the copies of an attempt that could not be prepared, since they may be large.
func (h *heir) abandon(ctx context.Context, o Request) {
	if err := h.clear(o); err != nil {
		h.logger.InfoContext(ctx, "failed to remove the files copied from earlier attempts", "token", o.Attempt.Token.String(), "error", err)
	}
}

// dropPrevious removes the second copy when the attempt has ended, because it is not a result.
func (h *heir) dropPrevious(ctx context.Context, token fsm.Token, dir string) {
	if err := os.RemoveAll(filepath.Join(dir, previousDir)); err != nil {
		h.logger.InfoContext(ctx, "failed to remove the files copied from the previous attempt", "token", token.String(), "error", err)
	}
}
