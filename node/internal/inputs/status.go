package inputs

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm/sched"
)

const (
	// sizableTransfer is the number of bytes from which a transfer's rate predicts that of others.
	sizableTransfer = 16 << 20
	// reprobeEvery is how often the local data directories of unfinished runs are checked again.
	reprobeEvery = 30 * time.Second
	// maxProbes is the maximum number of directories that are checked at once.
	maxProbes = 16
)

// Reporter tells the planner about this machine's room, transfers and data directories.
type Reporter struct {
	fetcher     *fetcher
	outages     *Outages
	views       *Views
	space       *Space
	directories *directories
	incoming    func() []trees.ID
	rate        atomic.Int64 // of the last sizable transfer
}

// InputStatus implements health.InputSource.
func (r *Reporter) InputStatus() sched.InputStatus {
	t := sched.InputStatus{Directories: r.views.addTo(r.directories.results()), Outages: r.outages.results()}
	if m := r.space.last.Load(); m != nil {
		t.Room = max(0, r.space.available(*m, m.evictable, r.space.yieldable())+m.pending)
		t.RoomKnown = true
	}
	for _, id := range r.incoming() {
		p, active := r.fetcher.progress(id)
		if !active || p.Total == 0 {
			continue
		}
		t.Transfers = append(t.Transfers, sched.Transfer{Tree: id.String(), Done: p.Done, Total: p.Total, Rate: p.Rate})
		if p.Rate > 0 && p.Received >= sizableTransfer && p.Done < p.Total {
			r.rate.Store(p.Rate)
		}
	}
	if len(t.Transfers) > 0 { // the room shrinks as the bytes arrive
		r.space.stale.send()
	}
	slices.SortFunc(t.Transfers, func(a, b sched.Transfer) int { return strings.Compare(a.Tree, b.Tree) })
	t.Rate = r.rate.Load()
	return t
}

// InputsChanged implements health.InputSource.
func (r *Reporter) InputsChanged() <-chan struct{} { return r.directories.news.next() }

// directories tracks which of the runs' unregistered data directories this machine has.
type directories struct {
	*machine
	outages *Outages

	mu      sync.Mutex
	all     map[sched.Directory]*directory
	probing int
}

type directory struct {
	key string
	// batch is the newest batch that needed the directory when its last probe started.
	batch    uint64
	probing  bool
	probedAt time.Time
	// known is set once a probe has had a result, which is present.
	known, present bool
}

func (d *directories) results() map[string]bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.all) == 0 {
		return nil
	}
	results := make(map[string]bool, len(d.all))
	for _, dir := range d.all {
		if dir.known {
			results[dir.key] = dir.present
		}
	}
	return results
}

// refresh checks the needed directories that are new, or due, and forgets the others.
func (d *directories) refresh(needed map[sched.Directory]uint64, next *earliest) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.all, func(name sched.Directory, _ *directory) bool { return needed[name] == 0 })
	for name, batch := range needed {
		dir := d.all[name]
		if dir == nil {
			dir = (&directory{key: name.Key()})
			if d.all == nil {
				d.all = map[sched.Directory]*directory{}
			}
			d.all[name] = dir
		}
		switch due := dir.probedAt.Add(reprobeEvery); {
		case dir.probing || d.probing >= maxProbes: // the end of a probe starts another pass
		case batch <= dir.batch && time.Now().Before(due):
			next.add(due)
		default:
			dir.probing = true
			dir.batch = batch
			d.probing++
			d.background.start(func(ctx context.Context) { d.probeDirectory(ctx, name, dir) })
		}
	}
}

func (d *directories) probeDirectory(ctx context.Context, name sched.Directory, dir *directory) {
	holds := false
	err := d.examine(ctx, name.User, name.Path, func() { holds = localdata.Holds(name.Path) })
	present := err == nil && holds
	isOutage := errors.Is(err, errStalled) || (!present && len(d.outages.Silent(ctx, []string{name.Path})) > 0)
	defer d.wakeup.send()
	d.mu.Lock()
	defer d.mu.Unlock()
	dir.probing = false
	dir.probedAt = time.Now()
	d.probing--
	if !isOutage && (!dir.known || dir.present != present) {
		dir.known = true
		dir.present = present
		d.news.announce()
	}
}
