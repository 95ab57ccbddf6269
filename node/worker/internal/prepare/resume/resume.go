package resume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/checkpoint"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// Checkpoints brings published checkpoints to this machine, from wherever a whole copy is, and
// names what is published.
type Checkpoints interface {
	checkpoint.Summer
	// Fetch copies a checkpoint into the directory into, which it makes, and returns when every
	// byte of the copy is what was published. The copy is nobody else's: what any other process
	// writes elsewhere never changes it. It gives up within seconds on a machine that says nothing,
	// and takes as long as it needs while bytes come. After an error into may be there, half
	// filled; the error wraps archive.ErrWrite if the place is to blame and not the checkpoint.
	Fetch(ctx context.Context, k fsm.Checkpoint, into string) error
}

// resume brings the newest published checkpoint of the experiment that can be read whole to the
// attempt's own directory and tells the job where it is. What is damaged or cannot be reached is
// passed over; if nothing is left, the attempt begins anew.
func (h *Hook) resume(ctx context.Context, o hook.Request, res *start) error {
	job := o.Job
	if o.Attempt.Number <= 1 || h.checkpoints == nil || res.inherited.fresh {
		return nil
	}
	err := o.WhileWanted(ctx, h.Replica, func(ctx context.Context) error {
		at, from, err := h.fetchNewest(ctx, o, job.Dir, res)
		if at != "" {
			res.Resumed = from
			res.resumeCopy = path.Join(layout.ResumeDir, filepath.Base(at))
			res.added.Set("CVLAB_RESUME_FROM", at)
		}
		return err
	})
	if err != nil {
		// Half a checkpoint may be many GB, and nobody will come for it.
		return errors.Join(err, os.RemoveAll(filepath.Join(job.Dir, layout.ResumeDir)))
	}
	return nil
}

// withoutCheckpoint recognizes the reasons for which fetchNewest finds nothing. They are the only
// values of fsm.Attempt.Anew that are older than resuming in place.
var withoutCheckpoint = message.Causes[bool]{
	"job.no_checkpoint_published": true,
	"job.checkpoints_unusable":    true,
}

// fetchNewest tries the checkpoints that the attempt may go on from. It gives where the copy is, ""
// for none.
func (h *Hook) fetchNewest(ctx context.Context, o hook.Request, dir string, res *start) (at string, from *fsm.Resumed, err error) {
	list, must, err := h.origins(ctx, o, &res.inherited)
	if err != nil {
		return "", nil, err
	}
	into := filepath.Join(dir, layout.ResumeDir)
	res.Anew = message.New("job.no_checkpoint_published")
	for _, k := range list {
		if err := makePlace(dir); err != nil {
			return "", nil, err
		}
		why, err := h.fetchCheckpoint(ctx, o.Attempt.Token, k, into)
		if err != nil {
			return "", nil, err
		}
		if why != nil {
			if k == list[0] {
				res.Anew = message.New("job.checkpoints_unusable", "count", len(list), "checkpoint", k.Seq, "attempt", k.Attempt, "why", whyUnusable(why))
				res.unusable = true
			}
			continue
		}
		res.Anew = message.Message{}
		res.unusable = false
		return filepath.Join(into, path.Base(k.Path)), &fsm.Resumed{Token: k.Token, Seq: k.Seq}, nil
	}
	if must != nil {
		return "", nil, fmt.Errorf("rank 0 resumes from checkpoint %d of attempt %s, which is %w", must.Seq, must.Token, hook.ErrUnavailable)
	}
	return "", nil, makePlace(dir)
}

// origins gives the checkpoints to try, newest first. Of a gang rank 0 decides, with its Start: the
// others go on from the same one, must, or not at all.
func (h *Hook) origins(ctx context.Context, o hook.Request, x *inherited) (list []*fsm.Checkpoint, must *fsm.Resumed, err error) {
	v, a, err := o.Decided(ctx, h.Replica)
	if err != nil {
		return nil, nil, err
	}
	token := a.Token
	if a.Rank(h.Replica.ID()) > 0 {
		must = a.Resumed
		if must == nil {
			return nil, nil, nil
		}
	}
	for _, k := range v.LineageCheckpoints(o.Experiment.ID) {
		from := v.Attempt(k.Token)
		abandoned := from.Abandoned || (x.fromFurthest() && x.furthest.Less(k.Token))
		isAllowed := must == nil || *must == fsm.Resumed{Token: k.Token, Seq: k.Seq}
		if k.Token.Less(token) && from.Rejected.IsZero() && !abandoned && isAllowed {
			list = append(list, k)
		}
	}
	return list, must, nil
}

// fetchCheckpoint brings one checkpoint here, or says why that one cannot be used. An error means
// that none should be tried.
func (h *Hook) fetchCheckpoint(ctx context.Context, token fsm.Token, k *fsm.Checkpoint, into string) (why, err error) {
	begun := time.Now()
	err = h.checkpoints.Fetch(ctx, *k, into)
	about := []any{"token", token.String(), "checkpoint", k.Path, "of_attempt", k.Attempt, "seq", k.Seq, "node", k.Node, "bytes", k.Size}
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.Is(err, archive.ErrWrite):
		// To begin anew because of a full disk would cost more than to wait for its owner.
		return nil, fmt.Errorf("copy the checkpoint %s of attempt %d: %w", k.Path, k.Attempt, err)
	case err != nil:
		h.Logger.InfoContext(ctx, "cannot resume from this checkpoint; trying the previous one", append(about, "why", err)...)
		return err, nil
	}
	h.Logger.InfoContext(ctx, "resuming from checkpoint", append(about, "took", time.Since(begun).Round(time.Millisecond))...)
	return nil, nil
}

// makePlace removes what an earlier try or daemon has left.
func makePlace(dir string) error {
	if err := os.RemoveAll(filepath.Join(dir, layout.ResumeDir)); err != nil {
		return fmt.Errorf("clear the resume directory: %w", err)
	}
	return nil
}

// whyUnusable summarizes for users why a checkpoint could not be fetched. The log has the details.
func whyUnusable(err error) message.Message {
	switch {
	case errors.Is(err, archive.ErrDamaged):
		return message.New("resume.checkpoint_damaged")
	case errors.Is(err, fs.ErrNotExist):
		return message.New("resume.checkpoint_missing")
	}
	return message.New("resume.checkpoint_unreachable")
}

// unneededCopy reports whether an attempt that resumed from a checkpoint has ended on this machine,
// and has published nothing from the directory of the copy.
func (h *Hook) unneededCopy(v fsm.View, a *fsm.Attempt) bool {
	if part := a.On(h.Replica.ID()); a.Resumed == nil || part == nil || part.Open() {
		return false
	}
	return !slices.ContainsFunc(v.Checkpoints(a.Experiment), func(k *fsm.Checkpoint) bool {
		return k.Token == a.Token && subpath.Within(k.Path, layout.ResumeDir)
	})
}
