package resume

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// Original returns the experiment whose files and path a shell gets (cvlab shell --like), or nil.
// The copies are not masked, so only the owner's shell gets them.
func Original(v fsm.View, user string, s *fsm.Spec) *fsm.Experiment {
	if e := v.Experiment(s.Like); e != nil && e.User == user {
		return e
	}
	return nil
}

// bringOriginal copies the files of a shell's original over its code. The shell also starts
// without files that are lost or unreachable, and says so.
func (h *Hook) bringOriginal(ctx context.Context, o hook.Request, res *start) error {
	if o.Original == nil || h.source == nil {
		return nil
	}
	v := h.Replica.View()
	var x inherited
	err := o.WhileWanted(ctx, h.Replica, func(ctx context.Context) error {
		if err := h.dropStaging(o); err != nil {
			return err
		}
		// A shell keeps only the files that it changed, so its own original supplies the others.
		for e := o.Original; e != nil; e = Original(v, e.User, v.Spec(e)) {
			if err := h.collectRank(ctx, o, endedAttempts(v, e), 0, &x); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	_, err = install(o.Place.Real, o.Job.Dir, res, x.deleted, func(string) runs.Origin { return runs.FromSubmission })
	if err = errors.Join(err, h.dropStaging(o)); err != nil {
		return fmt.Errorf("copy the files of experiment %d: %w", o.Original.ID, err)
	}
	if x.from != nil {
		res.notes = append(res.notes, message.New("like.copied", "experiment", x.from.Experiment, "attempt", x.from.Number))
	}
	res.notes = append(res.notes, describe(x.omitted, pathsInOutput)...)
	return nil
}

// endedAttempts returns the last attempt of e that ran and has ended, followed by its ancestors.
func endedAttempts(v fsm.View, e *fsm.Experiment) []*fsm.Attempt {
	for _, a := range slices.Backward(slices.Collect(v.Attempts(e.ID))) {
		if a.Open() || a.StartedAt.IsZero() || a.Class == fsm.ClassStartFailed {
			continue
		}
		if !a.Clean.IsZero() {
			return []*fsm.Attempt{a}
		}
		return append([]*fsm.Attempt{a}, v.Ancestors(a)...)
	}
	return nil
}
