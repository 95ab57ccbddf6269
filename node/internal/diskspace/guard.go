// Package diskspace keeps runs from filling the file system of a node's data directory.
//
// The guard polls the free bytes and inodes, and measures the runs whenever either has changed
// enough. Below the floor, it suspends the runs while copies yield their space. When less than half
// of the floor is left, it kills the run that is taking the rest. It also records the cause, for
// the runs that fail on a full disk. The supervisor truncates endless output.
package diskspace

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/shortage"
)

// Run is an attempt on this machine whose end has not been reported yet.
type Run struct {
	shortage.Culprit
	Dir     string    // run directory
	Output  string    // path of the output file
	Started time.Time // older files were not written by it
}

// Guard watches one file system. Set its exported fields before the first call.
type Guard struct {
	Dir    string // the data directory
	Budget *diskbudget.Budget
	Runs   func() []Run
	// Processes returns an attempt's processes, or none if it has ended.
	Processes func(token string) []int
	// Kill kills an attempt without a grace period, in which it would save a checkpoint. The
	// attempt's exit record keeps the reason.
	Kill func(ctx context.Context, token, why string) error
	// Suspend stops an attempt for supervisor.WaitTime.
	Suspend   func(ctx context.Context, token string) error
	Shortages *shortage.Log
	Logger    *slog.Logger

	mu       sync.Mutex
	began    time.Time
	measured time.Time
	ledgers  [resources]ledger
	causes   [resources]shortage.Shortage // at the last measurement; zero without a shortage
	meters   map[fsm.Token]*meter
	yielding yielding
}

const (
	minPause, maxPause = 50 * time.Millisecond, 5 * time.Second
	// Without a change of the free space, runs are measured at these intervals.
	measureEvery, measureAmple = 30 * time.Second, 5 * time.Minute
	// walkShare limits the time spent on a large run directory to one part in so many, except in a
	// shortage.
	walkShare   = 100
	killTimeout = 10 * time.Second
)

// fillRate is the most that runs are expected to take per second.
var fillRate = amount{Bytes: 10e9, Inodes: 500e3}

// Run polls until ctx is done.
func (g *Guard) Run(ctx context.Context) error {
	for failed := false; ; {
		pause, err := g.poll(ctx, false)
		if err != nil && !failed {
			g.Logger.WarnContext(ctx, "cannot guard the disk", "error", err)
		}
		failed = err != nil
		if err := backoff.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// Check measures the runs now. It is for a run that has failed, because the disk may have filled
// since the last poll.
func (g *Guard) Check(ctx context.Context) {
	_, _ = g.poll(ctx, true) // Run logs errors
}

// poll measures the runs if that is due or forced, stops one if necessary, and returns how long the
// disk cannot become short.
func (g *Guard) poll(ctx context.Context, force bool) (time.Duration, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	free, err := g.statfs()
	if err != nil {
		return maxPause, err
	}
	if g.awaitCopies(ctx, free[Bytes]) && !force {
		return supervisor.WaitTime / 4, nil
	}
	pause := maxPause
	every := measureAmple
	for r := range resources {
		l := &g.ledgers[r]
		if l.floor == 0 {
			continue
		}
		force = force || l.due(free[r])
		pause = min(pause, time.Duration(min(float64(free[r]-l.floor/2)/float64(fillRate[r]), 60)*float64(time.Second)))
		if !l.ample(free[r]) {
			every = measureEvery
		}
	}
	if force || time.Since(g.measured) > every {
		err = g.measure(ctx, free)
	}
	for r, cause := range g.causes {
		if cause != (shortage.Shortage{}) && g.ledgers[r].short(free[r]) {
			g.Shortages.Record(cause)
		}
	}
	return max(pause, minPause), err
}

// statfs returns what is free, and sets the floors.
func (g *Guard) statfs() (amount, error) {
	disk, err := g.Budget.Disk()
	if err != nil {
		return amount{}, err
	}
	g.ledgers[Bytes].floor = disk.Floor
	g.ledgers[Inodes].floor = disk.InodeFloor()
	return amount{Bytes: disk.Free, Inodes: disk.FreeInodes}, nil
}

// measure updates the ledgers and acts on them. Large run directories are walked only if the others
// do not explain a shortage, so that they do not delay the reaction.
func (g *Guard) measure(ctx context.Context, free amount) error {
	if err := g.track(); err != nil {
		return err
	}
	g.measured = time.Now()
	var large []*meter
	for _, m := range g.meters {
		if m.cost > minPause/10 && time.Since(m.measured) < walkShare*m.cost {
			large = append(large, m)
		} else {
			g.measureRun(ctx, m)
		}
	}
	if !g.decide(ctx, free) && len(large) > 0 && (g.ledgers[Bytes].pressing() || g.ledgers[Inodes].pressing()) {
		for _, m := range large {
			g.measureRun(ctx, m)
		}
		g.decide(ctx, free)
	}
	// If the disk has changed during the walks, they do not match free. The step then stays open,
	// because the error matters less in a longer one.
	after, err := g.statfs()
	for r := range resources {
		if l := &g.ledgers[r]; err == nil && max(free[r]-after[r], after[r]-free[r]) <= l.step()/2 {
			l.closeStep()
		}
	}
	// A finished run is remembered for as long as its files may explain a shortage.
	maps.DeleteFunc(g.meters, func(token fsm.Token, m *meter) bool {
		return m.ended && !g.ledgers[Bytes].matters(token) && !g.ledgers[Inodes].matters(token)
	})
	return err
}

// track adds meters for new runs, and marks those of finished runs.
func (g *Guard) track() error {
	var dir unix.Stat_t
	if err := unix.Stat(g.Dir, &dir); err != nil {
		return fmt.Errorf("stat %s: %w", g.Dir, err)
	}
	if g.meters == nil {
		g.meters = map[fsm.Token]*meter{}
		g.began = time.Now()
	}
	for _, m := range g.meters {
		m.ended = true
	}
	for _, run := range g.Runs() {
		if g.meters[run.Token] == nil {
			g.meters[run.Token] = newMeter(run, dir.Dev)
		}
		g.meters[run.Token].ended = false
	}
	return nil
}

func (g *Guard) measureRun(ctx context.Context, m *meter) {
	pids := g.Processes(m.run.Token.String())
	m.running = len(pids) > 0
	m.measure(ctx, pids, g.ledgers[Bytes].floor)
}

// decide passes the measurements to the ledgers, and reports whether it has stopped a run.
func (g *Guard) decide(ctx context.Context, free amount) (stopped bool) {
	for r := range resources {
		readings := map[fsm.Token]reading{}
		for token, m := range g.meters {
			readings[token] = reading{used: m.used[r], active: m.running && !m.ended && !m.stopped, adopted: m.run.Started.Before(g.began)}
		}
		l := &g.ledgers[r]
		l.update(free[r], readings)
		g.causes[r] = (shortage.Shortage{})
		if !l.short(free[r]) {
			continue
		}
		token, cause := l.decide()
		if token.IsZero() || ctx.Err() != nil {
			g.causes[r] = g.describe(r, l.cause())
			continue
		}
		g.causes[r] = g.describe(r, cause)
		stopped = true
		g.stop(ctx, g.meters[token], g.causes[r])
	}
	return stopped
}

// stop kills a run. Unless it is the culprit, it is requeued without spending a retry.
func (g *Guard) stop(ctx context.Context, m *meter, s shortage.Shortage) {
	why := shortage.Reason(fsm.ClassNeighbor, s.ForVictim())
	if s.Culprit.Token == m.run.Token {
		why = shortage.Reason(s.Class(), s.ForCulprit())
	}
	g.Logger.WarnContext(ctx, "the disk is almost full; killing a run", "experiment", m.run.Experiment, "why", why)
	ctx, cancel := context.WithTimeout(ctx, killTimeout)
	defer cancel()
	if err := g.Kill(ctx, m.run.Token.String(), why.Encode()); err != nil {
		g.Logger.WarnContext(ctx, "could not kill a run that is filling the disk", "experiment", m.run.Experiment, "error", err)
		return
	}
	m.stopped = true
}

func (g *Guard) describe(r Resource, b blame) shortage.Shortage {
	s := shortage.Shortage{Kind: shortage.Disk}
	if m := g.meters[b.run]; m != nil {
		s.Culprit = m.run.Culprit
	}
	if r == Inodes {
		s.Files = uint64(max(0, b.taken))
	} else {
		s.Bytes = uint64(max(0, b.taken))
	}
	return s
}
