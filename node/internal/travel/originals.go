package travel

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/cluster/archive/treesync"
	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// probeTime is how long a directory may take to respond. It allows for an automounter, or a disk
	// that spins up.
	probeTime = 20 * time.Second
	// stallTime is how long a scan may go without progress.
	stallTime = 2 * time.Minute
	// checkTime is the time per file that a check of an original may take, in addition to stallTime.
	checkTime = 2 * time.Millisecond
	// checkWait is how long the start of a run waits for the check of a dataset's original. That
	// covers about 50,000 files on a local disk; a larger one is checked while the run starts.
	checkWait = 300 * time.Millisecond
)

// probe returns an error unless a user can open a directory.
func (s *Service) probe(ctx context.Context, user, dir string) error {
	return s.watch.run(ctx, dir, probeTime, func(ctx context.Context, _ func()) error {
		return s.asUser(ctx, user, func() error {
			f, err := os.Open(dir + "/.") // without the period, opening a pipe would block
			if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
				return &trees.Error{Err: trees.ErrUnreadable, Path: dir, Cause: pathErr.Err}
			}
			return errors.Join(err, f.Close())
		})
	})
}

// check is one verification of a tree's original.
type check struct {
	// reached is closed when the directory has responded, decided when err is final, and done when
	// the state knows of a failure.
	reached, decided, done chan struct{}
	err                    error
	validUntil             time.Time // set before done is closed
}

// startCheck returns the running check of a tree's original, or a new one. With reuse, it may also
// return a recent successful one, so that a sweep does not check a large dataset for every run.
func (s *Service) startCheck(id trees.ID, reuse bool) *check {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.recordOf(id)
	if c := r.check; c != nil {
		select {
		case <-c.done:
			if reuse && c.err == nil && time.Now().Before(c.validUntil) {
				return c
			}
		default:
			return c
		}
	}
	c := &check{reached: make(chan struct{}), decided: make(chan struct{}), done: make(chan struct{})}
	r.check = c
	if s.background.start(func(ctx context.Context) { s.runCheck(ctx, id, c) }) == nil {
		c.err = context.Canceled
		close(c.decided)
		close(c.done)
	}
	return c
}

func (s *Service) runCheck(ctx context.Context, id trees.ID, c *check) {
	defer close(c.done)
	began := time.Now()
	defer s.looked(id, began)
	info, _ := s.cache.Info(id)
	if dir := directoryOf(info); dir == "" {
		c.err = trees.ErrChanged
	} else if c.err = s.probe(ctx, info.Owner, dir); c.err == nil {
		close(c.reached)
		c.err = s.watch.run(ctx, dir, stallTime+time.Duration(info.Files)*checkTime, func(ctx context.Context, _ func()) error {
			same, err := s.cache.Unchanged(ctx, id)
			if err == nil && !same {
				return trees.ErrChanged
			}
			return err
		})
	}
	if took := time.Since(began); took > checkWait/3 { // a quick check is simply repeated
		c.validUntil = time.Now().Add(20 * took)
	}
	close(c.decided)
	if c.err != nil && ctx.Err() == nil && !info.Copy {
		s.giveUp(ctx, id, c.err)
	}
}

// giveUp stops using a tree's original.
func (s *Service) giveUp(ctx context.Context, id trees.ID, cause error) {
	defer s.wakeup.send()
	if err := s.withdraw(ctx, id, cause); err != nil {
		s.o.Logger.InfoContext(ctx, "could not report a lost tree", "tree", id, "error", err)
	}
	// A changed original is already forgotten, and its manifest stays for the next adoption.
	if info, _ := s.cache.Info(id); info.Original != "" && !info.Copy {
		if err := s.cache.Remove(id); err != nil {
			s.o.Logger.InfoContext(ctx, "could not forget a lost tree", "tree", id, "error", err)
		}
	}
}

// suspect handles a fault that this machine has found while it served a tree.
func (s *Service) suspect(id trees.ID, fault *treesync.SourceError) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.recordOf(id)
	info, _ := s.cache.Info(id)
	if info.Copy && errors.Is(fault, trees.ErrDamaged) {
		r.damaged = true
		s.wakeup.send()
	}
	if info.Copy || info.Original == "" || r.suspected {
		return
	}
	r.suspected = true
	s.background.start(func(ctx context.Context) {
		s.giveUp(ctx, id, &trees.Error{Err: fault.Err, Path: fault.Path})
		s.mu.Lock()
		defer s.mu.Unlock()
		r.suspected = false
	})
}

// Use implements the worker's source of trees. It examines no file of a copy. An environment whose
// original is unchanged is provided as that original, so that the run needs no mount.
func (s *Service) Use(ctx context.Context, tree string) (*trees.Lease, error) {
	id, err := trees.ParseID(tree)
	if err != nil {
		return nil, err
	}
	info, _ := s.cache.Info(id)
	intact := false
	if info.Original != "" && (info.Kind == trees.Environment || !info.Copy) {
		err := s.awaitCheck(ctx, id, info)
		if intact = err == nil; !intact && (!info.Copy || ctx.Err() != nil) {
			return nil, &message.Error{Message: sourceFailure(err)}
		}
	}
	lease, err := s.cache.Use(id)
	if err != nil {
		s.wakeup.send()
		return nil, message.Err("cache.not_here").Because(err)
	}
	if intact && !lease.Original {
		lease.Dir, lease.Original = info.Original, true
	}
	return lease, nil
}

// awaitCheck returns an error if a tree's original is known to be unusable.
func (s *Service) awaitCheck(ctx context.Context, id trees.ID, info trees.Info) error {
	dataset := info.Kind == trees.Dataset
	c := s.startCheck(id, dataset)
	var enough <-chan time.Time
	for reached := c.reached; ; {
		select {
		case <-reached:
			if reached = nil; dataset {
				enough = time.After(checkWait)
			}
		case <-enough:
			return nil
		case <-c.decided:
			if c.err != nil { // otherwise the planner would assign the run here again
				await(ctx, c.done, probeTime)
			}
			return c.err
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
