package archive

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// flushing makes durable every few seconds what has arrived. What is found missing after a power cut, or damaged, comes again.
func (c *catalog) flushing(ctx context.Context) error {
	if c.store.Cut() {
		c.checkAll(ctx)
	}
	lost := int64(0)
	return every(ctx, flushEvery, func() {
		if err := c.store.Sync(); err != nil {
			c.logger.Warn("could not sync received data to the archive", "error", err)
		}
		if now := c.store.Lost(); now != lost {
			lost = now
			c.checkAll(ctx)
		}
	})
}

// scrub reads everything that is kept, a pack a minute, which is a terabyte in twelve days: a disk that forgets is found out while others have copies.
func (c *catalog) scrub(ctx context.Context) error {
	at := uint32(0)
	return every(ctx, scrubEvery, func() {
		next, err := c.store.Scrub(at)
		if err != nil && ctx.Err() == nil {
			c.logger.Warn("a pack of the archive cannot be checked", "error", err)
			next = at + 1
		}
		at = next
	})
}

// checkAll checks all copies against the chunks that are here.
func (c *catalog) checkAll(ctx context.Context) {
	list, err := c.keptRuns()
	for _, run := range list {
		if ctx.Err() == nil && c.revOf(run).Rev > 0 && c.take(run) {
			err = errors.Join(err, c.check(run), c.checkPoint(run))
			c.release(run)
		}
	}
	if err != nil {
		c.logger.Warn("could not check all copies", "error", err)
	}
}

const (
	mirrorEvery = time.Second / 4
	// atOnce is how many runs are sent at once; more would only share the same disk and wire.
	atOnce = 2
	// roundLimit is how long a round waits for places. Then the next one begins, in which new runs get their turn.
	roundLimit = time.Second
	// endedEvery is in how many rounds runs are looked at again that have ended.
	endedEvery = 4
	flushEvery = 10 * time.Second
	scrubEvery = time.Minute
)

// every calls do until ctx ends, with a pause after each.
func every(ctx context.Context, pause time.Duration, do func()) error {
	for ctx.Err() == nil {
		do()
		_ = backoff.Sleep(ctx, pause)
	}
	return nil
}

// restEvery is how often the loops look when there is nothing to copy and the state stays as it is: a machine that comes back changes nothing in it.
const restEvery = 5 * time.Second

// replicator copies the runs of this machine to the machines that should keep them.
type replicator struct {
	patience  time.Duration
	files     *runFiles
	topo      *topology
	catalog   *catalog
	transport *transport
	verdicts  *verdicts
	logger    *slog.Logger

	mu  sync.Mutex
	own map[string]*ownRun
}

// whileBusy calls do until ctx ends: with a pause after each while do says that there is something to copy, and else when the state has changed.
// The pause comes then, too. The start of a run is more urgent than its copies.
func (rp *replicator) whileBusy(ctx context.Context, pause time.Duration, do func() bool) error {
	for ctx.Err() == nil {
		changed := rp.topo.cluster.Changed()
		if !do() {
			select {
			case <-ctx.Done():
			case <-changed:
			case <-time.After(restEvery):
			}
		}
		_ = backoff.Sleep(ctx, pause)
	}
	return nil
}

// mirror copies the runs of this machine, while they grow and once more when they have ended.
func (rp *replicator) mirror(ctx context.Context) error {
	var work sync.WaitGroup
	defer work.Wait()
	places := make(chan struct{}, atOnce)
	round, seen := 0, uint64(0)
	return rp.whileBusy(ctx, mirrorEvery, func() (more bool) {
		ended, now := rp.topo.cluster.Made(seen) // a run may begin and end between two looks
		rp.addEnded(ended)
		seen = now
		running := rp.takeUp()
		list := rp.ownRuns(func(o *ownRun) bool { return !running[keyOf(o.run)] || !o.young(rp.patience) })
		if len(list) == 0 {
			return len(running) > 0
		}
		present, awake := rp.topo.presence.now()
		if len(awake) == 1 {
			return false // a machine that is alone may have made thousands of runs
		}
		round++
		// Whoever has waited longest comes first: with more runs than places the newest ones would take all of them each time.
		slices.SortStableFunc(list, func(x, y *ownRun) int { return cmp.Compare(x.looked, y.looked) })
		late := time.After(roundLimit)
		for _, o := range list {
			key := keyOf(o.run)
			over := !running[key]
			more = true
			if o.busy.Load() || over && (o.ending && round%endedEvery != 0 || !rp.topo.cluster.Over(o.run)) {
				continue
			}
			to := keepers(key, rp.topo.self, present, rp.topo.copies)
			if !slices.ContainsFunc(to, func(node string) bool { return slices.Contains(awake, node) }) {
				continue
			}
			select {
			case places <- struct{}{}:
			case <-late:
				return true
			case <-ctx.Done():
				return true
			}
			o.looked, o.ending = round, over
			o.busy.Store(true)
			work.Go(func() {
				rp.bringTo(ctx, o, to, awake, over)
				o.busy.Store(false)
				<-places
			})
		}
		return more
	})
}

// takeUp adds the runs that have begun, and gives all that run.
func (rp *replicator) takeUp() map[string]bool {
	running := map[string]bool{}
	for _, run := range rp.topo.cluster.Running() {
		running[keyOf(run)] = true
		rp.addOwn(run)
	}
	return running
}

// addEnded adds those of which there is no whole copy yet.
func (rp *replicator) addEnded(list []runs.Ref) {
	for _, run := range list {
		if !rp.catalog.revOf(run).Ended {
			rp.addOwn(run)
		}
	}
}

func (rp *replicator) addOwn(run runs.Ref) {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	if rp.own[keyOf(run)] == nil {
		rp.own[keyOf(run)] = &ownRun{run: run, added: time.Now(), done: map[string]uint64{}, later: map[string]time.Time{}, pointSent: map[string]pointSent{}}
	}
}

// lacking notes that a machine has lost what it had of a run, or never had all.
func (rp *replicator) lacking(run runs.Ref, node string) {
	rp.mu.Lock()
	o := rp.own[keyOf(run)]
	rp.mu.Unlock()
	if o == nil {
		return // it was let go just now; the next look finds it again
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.done, node)
	delete(o.pointSent, node)
}

// ownRuns gives some of the runs of this machine that are being copied, the newest first.
func (rp *replicator) ownRuns(wanted func(*ownRun) bool) (list []*ownRun) {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	for _, o := range rp.own {
		if wanted(o) {
			list = append(list, o)
		}
	}
	slices.SortFunc(list, func(x, y *ownRun) int {
		if y.run.Token.Less(x.run.Token) {
			return -1
		}
		return 1
	})
	return list
}

// bringTo sees to it that all who should have a run have it. One that has ended is let go then.
func (rp *replicator) bringTo(ctx context.Context, o *ownRun, to, awake []string, over bool) {
	all := len(to) > 0
	for _, node := range to {
		if !slices.Contains(awake, node) {
			all = false
			continue
		}
		_, err := rp.bring(ctx, o, node, over)
		if !over {
			err = cmp.Or(rp.bringPoint(ctx, o, node), err)
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, errBusy) {
			rp.logger.Info("a run is not replicated yet", "experiment", o.run.Experiment, "to", node, "error", err)
		}
		all = all && err == nil && o.has(node)
	}
	if over && all {
		rp.mu.Lock()
		delete(rp.own, keyOf(o.run))
		rp.mu.Unlock()
	}
}

// has says whether a machine has all that was found last.
func (o *ownRun) has(node string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.done[node] != 0 && !time.Now().Before(o.later[node])
}
