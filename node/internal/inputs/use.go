package inputs

import (
	"context"
	"errors"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// This file implements the worker's source of trees.

// Use returns a lease on a tree's copy, of which it examines no file, or else on its original.
func (o *Originals) Use(ctx context.Context, tree string) (*trees.Lease, error) {
	id, err := trees.ParseID(tree)
	if err != nil {
		return nil, err
	}
	if info, _ := o.cache.Info(id); info.Original != "" && !info.Copy {
		if err := o.awaitCheck(ctx, id, info.Kind == trees.Dataset); err != nil {
			return nil, &message.Error{Message: sourceFailure(err)}
		}
	}
	lease, err := o.cache.Use(id)
	if err != nil {
		o.wakeup.send()
		return nil, message.Err("cache.not_here").Because(err)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.recordOf(id).leased = lease.Dir
	return lease, nil
}

// Intact reports whether this machine has an unchanged original of a tree. It checks it now.
func (o *Originals) Intact(ctx context.Context, tree string) bool {
	id, err := trees.ParseID(tree)
	info, _ := o.cache.Info(id)
	if t := o.view().Tree(tree); t != nil && t.Kind == fsm.TreeEnvironment && info.Original == "" && localdata.Shared(t.Path) {
		same, _ := o.compare(ctx, id, t, t.Path) // adopt has passed it over
		return same
	}
	return err == nil && info.Original != "" && o.awaitCheck(ctx, id, false) == nil
}

// EqualFiles returns the local files that equal a tree's. files maps its paths to local ones.
func (o *Originals) EqualFiles(ctx context.Context, tree string, files map[string]string) ([]string, error) {
	id, err := trees.ParseID(tree)
	if err != nil {
		return nil, err
	}
	return o.cache.EqualFiles(ctx, id, files)
}

// FindPath returns the first path in a tree that matches, or "".
func (o *Originals) FindPath(ctx context.Context, tree string, match func(path string) bool) (string, error) {
	id, err := trees.ParseID(tree)
	if err != nil {
		return "", err
	}
	return o.cache.FindPath(ctx, id, match)
}

// View returns the view of a lease, and gives up an original that turns out to have changed.
// progress may be nil.
func (o *Originals) View(ctx context.Context, lease *trees.Lease, opts trees.ViewOptions, progress func()) (*trees.View, error) {
	if !lease.Original {
		return lease.View(ctx, opts, progress)
	}
	var view *trees.View
	err := o.watch.run(ctx, lease.Dir, stallTime, func(ctx context.Context, alive func()) (err error) {
		view, err = lease.View(ctx, opts, func() {
			alive()
			if progress != nil && ctx.Err() == nil {
				progress()
			}
		})
		return err
	})
	switch {
	case err == nil:
		return view, nil
	case errors.Is(err, trees.ErrChanged), errors.Is(err, trees.ErrUnreadable), errors.Is(err, errStalled):
		for _, id := range o.leasedFrom(lease.Dir) {
			_ = o.awaitCheck(ctx, id, false) // it gives up those versions that are affected
		}
		return nil, (&message.Error{Message: sourceFailure(err)}).Because(err)
	}
	return nil, err
}

// leasedFrom returns the trees whose last lease had a directory. Versions can share an original.
func (o *Originals) leasedFrom(dir string) (ids []trees.ID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for id, r := range o.records {
		if r.leased == dir {
			ids = append(ids, id)
		}
	}
	return ids
}

// awaitCheck returns an error if a tree's original is known to be unusable. With brief, it
// accepts a recent check, and waits at most checkWait for a new one.
func (o *Originals) awaitCheck(ctx context.Context, id trees.ID, brief bool) error {
	asked := time.Now()
	c := o.startCheck(id, brief)
	// A check that was already running may have passed a file that has changed since.
	if !brief && c.began.Before(asked) {
		select {
		case <-c.decided:
			if c.err == nil {
				<-c.done // follows at once
				c = o.startCheck(id, false)
			}
		case <-ctx.Done():
		}
	}
	var enough <-chan time.Time
	for reached := c.reached; ; {
		select {
		case <-reached:
			reached = nil
			if brief {
				enough = time.After(checkWait)
			}
		case <-enough:
			return nil
		case <-c.decided:
			if c.err != nil { // otherwise the planner would assign the run here again
				chans.WaitUpTo(ctx, c.done, probeTime)
			}
			return c.err
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
