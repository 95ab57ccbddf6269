package output

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/media"
)

// Limits of media file listings.
const (
	maxMediaFiles = 200_000 // per attempt
	maxListed     = 400_000 // across all cached attempts
	maxEventFiles = 10_000  // per attempt
	// listingTime is how long one request spends listing files. The next request resumes from
	// there.
	listingTime = time.Second
	// How long a listing is cached while its attempt runs, and afterwards. Copies of a finished
	// attempt may still be incomplete.
	runningAge = 2 * time.Second
	endedAge   = 5 * time.Minute
)

// listings caches the media files of recently viewed attempts, since a slider requests them at
// every step.
type listings struct {
	mu    sync.Mutex
	byRun map[listingKey]*listing
}

// listingKey identifies an attempt on one machine, as a class of readers sees it.
type listingKey struct {
	runs.Ref
	class string
}

// listing holds the media files of one attempt on one machine.
type listing struct {
	used time.Time // guarded by listings.mu, as are size and done
	size int
	done *grouped

	turn   chan struct{} // held while listing; guards the fields below
	files  []runs.File
	cursor string
	spent  time.Duration
	open   bool // the attempt was running when this pass started
	// unscanned lists the event files that this pass has yet to index. The indexes outlive a pass.
	unscanned []runs.File
	listed    bool // only unscanned remains of this pass
	indexes   map[string]*media.EventIndex
	images    int // in indexes
}

// grouped is the result of a listing. It is immutable.
type grouped struct {
	series       []*media.Series
	files        int
	partial, cut bool // first pass unfinished; too many files
	open         bool
	until        time.Time
}

// of returns the listing of a run. It evicts the least recently used listings if too many files are
// cached.
func (all *listings) of(run listingKey) (*listing, *grouped) {
	all.mu.Lock()
	defer all.mu.Unlock()
	l := all.byRun[run]
	if l == nil {
		if all.byRun == nil {
			all.byRun = map[listingKey]*listing{}
		}
		l = &listing{turn: make(chan struct{}, 1)}
		all.byRun[run] = l
	}
	l.used = time.Now()
	for {
		total := 0
		oldest := run
		for ref, x := range all.byRun {
			total += x.size + maxListed/1000
			if x.used.Before(all.byRun[oldest].used) {
				oldest = ref
			}
		}
		if total <= maxListed || oldest == run {
			return l, l.done
		}
		delete(all.byRun, oldest)
	}
}

// get returns the media of an attempt. Unless refresh is set, it accepts any complete cached
// listing.
func (all *listings) get(ctx context.Context, from runaccess.Files, run runs.Ref, open, refresh bool) (*grouped, error) {
	good := func(g *grouped) bool {
		isComplete := g != nil && !g.partial
		return isComplete && (!refresh || (g.open == open && time.Now().Before(g.until)))
	}
	key := listingKey{run, from.Class(run.Experiment)}
	l, done := all.of(key)
	if good(done) {
		return done, nil
	}
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for file listing: %w", ctx.Err())
	}
	_, done = all.of(key)
	if good(done) {
		return done, nil
	}
	over, err := l.advance(ctx, from, run, open)
	if err != nil {
		return nil, err
	}
	count := len(l.files) + l.images
	if !over && done != nil && !done.partial {
		stale := *done
		stale.partial = !open // clients would not poll a finished run again
		return &stale, nil
	}
	// Regrouping per page would cost more than listing.
	if !over && done != nil && count < 2*done.files {
		return done, nil
	}
	done = &grouped{
		files: count, series: media.Group(l.files, run.Attempt, l.eventImages()...),
		partial: !over, cut: over && (l.cursor != "" || l.images >= maxMediaFiles), open: l.open, until: time.Now().Add(endedAge),
	}
	if l.open {
		// Spend at most a tenth of the time listing.
		done.until = time.Now().Add(max(runningAge, 10*l.spent))
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	l.done = done
	l.size = count
	if over {
		l.files = nil
		l.cursor = ""
		l.spent = 0
		l.listed = false
	}
	return done, nil
}

// list continues listing files for a limited time and reports whether it reached the end.
func (l *listing) list(ctx context.Context, from runaccess.Source, run runs.Ref, open bool) (over bool, err error) {
	if l.cursor == "" {
		l.open = open
	}
	began := time.Now()
	defer func() { l.spent += time.Since(began) }()
	for {
		page, err := from.List(ctx, run, l.cursor, MaxFiles)
		if err != nil {
			return false, err
		}
		for _, f := range page.Files {
			if media.IsResult(f) && !media.IsTrainingLog(f, func() (*runs.Reader, error) { return from.Open(ctx, run, f.Path) }) {
				l.files = append(l.files, f)
			} else if media.IsEvents(f) && len(l.unscanned) < maxEventFiles {
				l.unscanned = append(l.unscanned, f)
			}
		}
		l.cursor = page.Next
		if l.cursor == "" || len(l.files) >= maxMediaFiles {
			return true, nil
		}
		if time.Since(began) > listingTime {
			return false, nil
		}
	}
}
