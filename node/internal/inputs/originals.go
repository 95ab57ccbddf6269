package inputs

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/cluster/archive/treesync"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// probeTime is how long a directory may take to respond. It allows for an automounter, or a
	// disk that spins up.
	probeTime = 20 * time.Second
	// stallTime is how long a scan may go without progress.
	stallTime = 2 * time.Minute
	// checkTime is the time per file that a check of an original may take, in addition to
	// stallTime.
	checkTime = 2 * time.Millisecond
	// checkWait is how long the start of a run waits for the check of a dataset's original. That
	// covers about 50,000 files on a local disk; a larger one is checked while the run starts.
	checkWait = 300 * time.Millisecond
	// adoptedFor is the least time for which an adoption on a file server counts as a check. It
	// covers the start of the run that has waited for it.
	adoptedFor = 10 * time.Second
)

// Originals adopts and checks the users' directories that hold trees, and provides trees to runs.
type Originals struct {
	*machine
	outages  *Outages
	adopting chan struct{}

	mu      sync.Mutex
	records map[trees.ID]*original
}

// original is what is known about a tree's original, or the search for one.
type original struct {
	// lookedAt is the end of the last check or search, and took its duration.
	lookedAt  time.Time
	took      time.Duration
	check     *check // the latest one
	leased    string // the directory of the last lease
	suspected bool   // a fault that a transfer found is being handled
}

// recordOf returns a tree's record. The caller must hold o.mu.
func (o *Originals) recordOf(id trees.ID) *original {
	if o.records[id] == nil {
		o.records[id] = &original{}
	}
	return o.records[id]
}

// keepOnly forgets all other trees.
func (o *Originals) keepOnly(ids map[trees.ID]bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.records, func(id trees.ID, _ *original) bool { return !ids[id] })
}

// looked records the end of a look at a tree's original that started at began.
func (o *Originals) looked(id trees.ID, began time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.recordOf(id)
	r.lookedAt = time.Now()
	r.took = o.costOf(id, time.Since(began))
}

// costOf returns the duration of a look without what can only have been a wait for a file server.
func (o *Originals) costOf(id trees.ID, took time.Duration) time.Duration {
	info, _ := o.cache.Info(id)
	if info.Original == "" {
		info.Files = 0 // the look has ended early
	}
	return min(took, checkWait+time.Duration(info.Files)*checkTime, time.Minute)
}

// countAsCheck records that the original in dir has just been found intact.
func (o *Originals) countAsCheck(id trees.ID, dir string, took time.Duration) {
	if !localdata.Shared(dir) {
		return
	}
	c := newCheck()
	c.validUntil = time.Now().Add(max(adoptedFor, 20*o.costOf(id, took)))
	close(c.decided)
	close(c.done)
	o.mu.Lock()
	defer o.mu.Unlock()
	if r := o.recordOf(id); r.check == nil || chans.IsClosed(r.check.done) {
		r.check = c
	}
}

// nextLook returns when the next look is due. neededAt is as in record.
func (o *Originals) nextLook(id trees.ID, neededAt time.Time, lost bool) time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.recordOf(id)
	return r.lookedAt.Add(lookAgain(r.took, lost || !neededAt.IsZero(), neededAt.After(r.lookedAt)))
}

// check is one verification of a tree's original.
type check struct {
	// reached is closed when the directory has responded, decided when err is final, and done when
	// the state knows of a failure.
	reached, decided, done chan struct{}
	err                    error
	began                  time.Time
	validUntil             time.Time // set before done is closed
}

func newCheck() *check {
	return &check{began: time.Now(), reached: make(chan struct{}), decided: make(chan struct{}), done: make(chan struct{})}
}

// startCheck returns the running check of a tree's original, or a new one. With reuse, it may also
// return a recent successful one, so that a sweep does not check a large dataset for every run.
func (o *Originals) startCheck(id trees.ID, reuse bool) *check {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.recordOf(id)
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
	c := newCheck()
	r.check = c
	if o.background.start(func(ctx context.Context) { o.runCheck(ctx, id, c) }) == nil {
		c.err = context.Canceled
		close(c.decided)
		close(c.done)
	}
	return c
}

func (o *Originals) runCheck(ctx context.Context, id trees.ID, c *check) {
	defer close(c.done)
	began := time.Now()
	defer func() { o.looked(id, began) }()
	info, _ := o.cache.Info(id)
	if dir := directoryOf(info); dir == "" {
		c.err = trees.ErrChanged
	} else if c.err = o.probe(ctx, info.Owner, dir); c.err == nil {
		close(c.reached)
		c.err = o.watch.run(ctx, dir, stallTime+time.Duration(info.Files)*checkTime, func(ctx context.Context, _ func()) error {
			same, err := o.cache.Unchanged(ctx, id)
			if err == nil && !same {
				return trees.ErrChanged
			}
			return err
		})
	}
	if took := o.costOf(id, time.Since(began)); took > checkWait/3 { // a quick check is simply repeated
		c.validUntil = time.Now().Add(20 * took)
	}
	close(c.decided)
	switch {
	case c.err == nil || ctx.Err() != nil:
	case o.isOutage(ctx, info, c.err):
		began = time.Now() // the wait must not delay the next look
	case !info.Copy:
		o.giveUp(ctx, id, c.err)
	case info.Original != "":
		o.reportOutdated(ctx, id, c.err)
	}
}

// isOutage reports whether the failure to read an original says nothing about its content.
func (o *Originals) isOutage(ctx context.Context, info trees.Info, err error) bool {
	return errors.Is(err, errStalled) || len(o.outages.Silent(ctx, []string{directoryOf(info)})) > 0
}

// sourceOf returns the dataset that was registered on this machine and whose current version a tree
// is, or nil.
func (m *machine) sourceOf(v fsm.View, tree string) *fsm.Dataset {
	for _, d := range v.DatasetsOf(tree) {
		if d.Node == m.self && d.Current().Tree == tree {
			return d
		}
	}
	return nil
}

// reportOutdated tells the owner of a dataset that its source differs from this machine's copy.
func (o *Originals) reportOutdated(ctx context.Context, id trees.ID, cause error) {
	d := o.sourceOf(o.view(), id.String())
	if d == nil {
		return
	}
	c := o.completion(id)
	c.Reason = message.New("cache.source_outdated", "node", o.name(), "path", d.Path, "reason", sourceFailure(cause), "dataset", d.Name, "user", d.Owner)
	if err := o.report(ctx, c); err != nil {
		o.opts.Logger.InfoContext(ctx, "could not report a changed source", "tree", id, "error", err)
	}
}

// giveUp stops using a tree's original.
func (o *Originals) giveUp(ctx context.Context, id trees.ID, cause error) {
	defer o.wakeup.send()
	if err := o.withdraw(ctx, id, cause); err != nil {
		o.opts.Logger.InfoContext(ctx, "could not report a lost tree", "tree", id, "error", err)
	}
	// A changed original is already forgotten, and its manifest stays for the next adoption.
	if info, _ := o.cache.Info(id); info.Original != "" && !info.Copy {
		if err := o.cache.Remove(id); err != nil {
			o.opts.Logger.InfoContext(ctx, "could not forget a lost tree", "tree", id, "error", err)
		}
	}
}

// withdraw reports that this machine no longer has a tree. If the machine is a dataset's source,
// the failure stays in the state, so that the owner sees it. Any other can simply get a copy.
func (o *Originals) withdraw(ctx context.Context, id trees.ID, cause error) error {
	v := o.view()
	key := id.String()
	h := v.Tree(key).Holder(o.self)
	if h == nil || h.State != fsm.HolderComplete {
		return nil
	}
	o.opts.Logger.WarnContext(ctx, "this machine no longer has a tree", "tree", id, "original", h.Path, "error", cause)
	if d := o.sourceOf(v, key); d != nil && h.Original {
		reason := message.New("cache.original_lost", "node", o.name(), "path", d.Path, "reason", sourceFailure(cause), "dataset", d.Name, "user", d.Owner)
		return o.report(ctx, &fsm.FailTree{Tree: key, Node: o.self, Reason: reason})
	}
	return o.report(ctx, &fsm.DropTree{Tree: key, Node: o.self, Reason: fsm.DropLost})
}

// suspect gives up an original in which a transfer has found a fault.
func (o *Originals) suspect(id trees.ID, fault *treesync.SourceError) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.recordOf(id)
	if r.suspected {
		return
	}
	r.suspected = true
	o.background.start(func(ctx context.Context) {
		if info, _ := o.cache.Info(id); !o.isOutage(ctx, info, fault) {
			o.giveUp(ctx, id, &trees.Error{Err: fault.Err, Path: fault.Path})
		}
		o.mu.Lock()
		defer o.mu.Unlock()
		r.suspected = false
	})
}
