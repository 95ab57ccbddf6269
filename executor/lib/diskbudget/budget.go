//go:build linux

// Package diskbudget decides how the parts of a node share the free space of a file system.
//
// Each use of the disk leaves some space free, measured in floors. It takes what is free beyond
// that, and gives space back when less is left, so that the uses yield in a fixed order. The budget
// only keeps the figures; the owner of the files decides which of them can go.
package diskbudget

import (
	"context"
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/chans"
)

// Use is a purpose for which a node needs disk space. Lower uses yield to higher ones.
type Use int

// The uses.
const (
	Spare  Use = iota // third copies of large files, and uploads that are already stored
	Cache             // copies of datasets and environments that no run needs now
	Copy              // second copies of large run files
	Input             // datasets, environments and earlier files for a run that waits
	Record            // copies of logs, metrics and code, and imported runs
	Run               // the files of a new run
	Upload            // the code of a submission
	uses
)

// InodeFloor returns the number of inodes that runs and copies should leave free.
func (d Disk) InodeFloor() int64 { return min(max(d.Inodes/50, 20_000), 500_000, d.Inodes/8) }

// FitsFiles reports whether some more files would leave the floor of inodes.
func (d Disk) FitsFiles(files int64) bool {
	return d.Inodes == 0 || d.FreeInodes-files >= d.InodeFloor()
}

// Keep returns the space that a use leaves free. A machine accepts runs again at a quarter above
// its floor, so no copy may take more than that.
func (d Disk) Keep(u Use) int64 {
	if u == Upload { // the run may be for another machine
		return min(d.Floor, d.Free) / 2
	}
	quarters := [uses]int64{Spare: 12, Cache: 7, Copy: 6, Input: 8, Record: 5, Run: 4}
	return d.Floor / 4 * quarters[u]
}

// Budget is the budget of one file system. It is safe for concurrent use.
type Budget struct {
	dir   string
	meter Meter
	floor func(total int64) int64

	mu      sync.Mutex
	offers  [uses]int64
	demands map[*Demand]int64
	raised  chan struct{} // closed when a demand grows
}

// New returns the budget of the file system that has dir. floor returns the floor for its size.
func New(dir string, floor func(total int64) int64) *Budget { return Meter(nil).Budget(dir, floor) }

// Budget is like New for a file system that m measures.
func (m Meter) Budget(dir string, floor func(total int64) int64) *Budget {
	return &Budget{dir: dir, meter: m, floor: floor, demands: map[*Demand]int64{}, raised: make(chan struct{})}
}

// For returns the budget of another directory. That is b, unless the directory is on another disk.
func (b *Budget) For(dir string) *Budget {
	device := func(dir string) (uint64, bool) {
		info, err := os.Stat(dir)
		if err != nil {
			return 0, false
		}
		return info.Sys().(*syscall.Stat_t).Dev, true
	}
	own, _ := device(b.dir)
	if other, exists := device(dir); exists && other != own {
		return b.meter.Budget(dir, b.floor)
	}
	return b
}

// Disk measures the file system.
func (b *Budget) Disk() (Disk, error) {
	d, err := b.meter.Measure(b.dir)
	if err != nil {
		return Disk{}, fmt.Errorf("measure the disk of %s: %w", b.dir, err)
	}
	d.Floor = b.floor(d.Total)
	return d, nil
}

// Room returns how many more bytes a use may take. If it is negative, the use must give that much
// back. A disk that cannot be measured has no room, but asks for nothing.
func (b *Budget) Room(u Use) int64 {
	d, err := b.Disk()
	if err != nil {
		return 0
	}
	keep := d.Keep(u)
	if u > Copy { // these do not yield to a demand
		return d.Free - keep
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	var wanted int64
	for demand, bytes := range b.demands {
		keep = max(keep, d.Keep(demand.use))
		wanted += bytes
	}
	return d.Free - keep - wanted
}

// Offer records how many bytes a use could give back.
func (b *Budget) Offer(u Use, bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.offers[u] = bytes
}

// Offered returns how many bytes some uses could give back.
func (b *Budget) Offered(by ...Use) (bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, u := range by {
		bytes += b.offers[u]
	}
	return bytes
}

// Reclaimable returns how many bytes all copies could give back.
func (b *Budget) Reclaimable() int64 { return b.Offered(Spare, Cache, Copy) }

// Demand is space that a use above Copy is about to fill. Copies yield it in advance.
type Demand struct {
	budget *Budget
	use    Use
}

// Demand returns a demand for no space yet.
func (b *Budget) Demand(u Use) *Demand { return &Demand{b, u} }

// Set changes the size of the demand. A size of 0 withdraws it.
func (d *Demand) Set(bytes int64) {
	b := d.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if bytes > b.demands[d] {
		close(b.raised)
		b.raised = make(chan struct{})
	}
	b.demands[d] = bytes
	if bytes <= 0 {
		delete(b.demands, d)
	}
}

// Await returns when a demand grows, after a timeout, or when ctx is done.
func (b *Budget) Await(ctx context.Context, timeout time.Duration) {
	b.mu.Lock()
	raised := b.raised
	b.mu.Unlock()
	chans.WaitUpTo(ctx, raised, timeout)
}

const (
	// yieldTime is how long copies may take to free anything. Other machines verify theirs first.
	yieldTime = 2 * time.Minute
	// pruneTime is how long space may take to become free after its offer is gone.
	pruneTime = 5 * time.Second
)

// Claim makes copies yield until a use has room for some bytes, and returns how many are still
// lacking. Nothing yields for a claim that cannot succeed.
func (b *Budget) Claim(ctx context.Context, u Use, bytes int64) (lack int64) {
	lack = bytes - b.Room(u)
	if lack <= 0 || lack > b.Reclaimable() {
		return max(0, lack)
	}
	demand := b.Demand(u)
	demand.Set(bytes)
	defer demand.Set(0)
	least := lack
	freed := time.Now()
	offered := time.Now()
	for lack > 0 && time.Since(freed) < yieldTime && time.Since(offered) < pruneTime && backoff.Sleep(ctx, 100*time.Millisecond) == nil {
		lack = bytes - b.Room(u)
		if lack < least {
			least = lack
			freed = time.Now()
		}
		if b.Reclaimable() > 0 {
			offered = time.Now()
		}
	}
	return max(0, lack)
}
