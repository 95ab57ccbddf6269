package capture

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
)

const (
	// SmallSave is the size in bytes up to which the large files of a save are copied at once.
	SmallSave = 4 << 20
	// maxFirsts is how many series of files get their first save copied at once. The first large
	// file of a job may be a cache, and not its checkpoint.
	maxFirsts = 4
	// listingTime is how much each file of a run adds to the interval between snapshots of minor
	// changes, up to maxListingTime. A snapshot costs as much as its listing, whatever has changed.
	listingTime    = time.Millisecond
	maxListingTime = time.Minute
	// logsTime is the same if only logs have grown, whose tails are copied anyway.
	logsTime = 30 * time.Millisecond
)

// budget decides when a state of a job's directory is stored, and thus copied. Machines fail so
// rarely that copying every large save would cost far more than the work that it protects.
type budget struct {
	small int64 // Config.SmallSave

	stored    time.Time // when the last state was stored
	large     time.Time // when the last large save that was stored was seen
	oldest    time.Time // when the oldest large save that waits was seen; zero if none does
	newest    time.Time // the same for the newest
	published bool      // the job has published a checkpoint since
	firsts    []string  // the series of which a save was stored
}

// change describes how a quiet directory differs from the last state that was stored.
type change struct {
	at    time.Time
	large []file // those that are costly to read
	isNew bool   // some of those have changed since the last quiet state
	heavy bool   // it includes a checkpoint
	logs  bool   // it consists of logs that have tails
	files int    // in the directory
}

func (c change) bytes() (n int64) {
	for _, f := range c.large {
		n += f.size()
	}
	return n
}

// costly reports whether a changed file counts for the size of a save.
func (f file) costly() bool {
	return f.size() >= plan.LargeFile && !f.Media && !f.grows() && !f.inherited
}

// isLarge reports whether a change is more than a small save.
func (b *budget) isLarge(c change) bool { return c.bytes() > b.small }

// due reports whether a change must be stored now, so that its copy is made within a bound.
func (b *budget) due(c change, bound time.Duration) bool {
	switch {
	case bound == 0 || b.published:
		return true
	case c.logs:
		return c.at.Sub(b.stored) >= min(time.Duration(c.files)*logsTime, bound)
	case !b.isLarge(c):
		return c.heavy || c.at.Sub(b.stored) >= min(listingInterval(c.files), bound/2)
	case len(b.firsts) < maxFirsts && slices.ContainsFunc(c.large, b.isFirst):
		return true
	case c.isNew && c.at.Sub(b.large) >= bound: // waiting would not spare a copy
		return true
	}
	margin := min(checkpointWait+bound/10+2*plan.WritingTime(c.bytes()), bound/2) // to notice, read and send it
	return !b.oldest.IsZero() && c.at.Sub(b.oldest) >= bound-margin
}

// listingInterval is zero for a directory that is small enough to be listed at every change.
func listingInterval(files int) time.Duration {
	return min(time.Duration(files)*listingTime, maxListingTime).Truncate(time.Second)
}

func (b *budget) isFirst(f file) bool { return !slices.Contains(b.firsts, series(f.Path)) }

// postpone records that a change was not stored.
func (b *budget) postpone(c change) {
	if !c.isNew || !b.isLarge(c) {
		return
	}
	if b.newest = c.at; b.oldest.IsZero() {
		b.oldest = c.at
	}
}

// spend records that a change was stored.
func (b *budget) spend(c change) {
	b.postpone(c)
	if b.isLarge(c) {
		b.large = b.newest
		for _, f := range c.large {
			if len(b.firsts) < maxFirsts && b.isFirst(f) {
				b.firsts = append(b.firsts, series(f.Path))
			}
		}
	}
	b.stored = c.at
	b.oldest = time.Time{}
	b.published = false
}
