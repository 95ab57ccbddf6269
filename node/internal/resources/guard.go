package resources

import (
	"cmp"
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/cgroup"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/shortage"
)

// Runner is the executor, as the guard needs it.
type Runner interface {
	Running() []string
	Meter(token string) (*cgroup.Meter, error)
	Revoke(ctx context.Context, token, why string) error
}

// Options configure a Guard.
type Options struct {
	// Self is this node's ID, and Capacity what it offers to runs.
	Self      string
	Capacity  fsm.Resources
	View      func() fsm.View
	Runner    Runner
	Shortages *shortage.Log
	// Unified returns the host memory that an attempt uses through its GPUs. It may be nil.
	Unified func(fsm.Token) uint64
	// ShmDir replaces /dev/shm in tests.
	ShmDir string
	Logger *slog.Logger
}

// Guard measures the attempts of a machine and protects them from each other's use of memory. Its
// methods are safe for concurrent use.
type Guard struct {
	o    Options
	wake chan struct{}
	live atomic.Pointer[[]Usage]

	mu       sync.Mutex
	attempts map[fsm.Token]*attempt
	due      time.Time // when the attempts must be measured again
	shm      shmState
}

// NewGuard returns a guard. It does nothing before Run.
func NewGuard(o Options) *Guard {
	o.ShmDir = cmp.Or(o.ShmDir, "/dev/shm")
	if dir, err := filepath.EvalSymlinks(o.ShmDir); err == nil { // /proc shows resolved paths
		o.ShmDir = dir
	}
	g := &Guard{o: o, wake: make(chan struct{}, 1), attempts: map[fsm.Token]*attempt{}}
	g.live.Store(&[]Usage{})
	o.Shortages.OnFailure(g.investigate)
	return g
}

// Run polls until ctx is done.
func (g *Guard) Run(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-g.wake:
		case <-timer.C:
		}
		timer.Reset(g.poll(ctx, false))
	}
}

// Watch starts to watch an attempt whose job is running. created is when it was assigned.
func (g *Guard) Watch(token fsm.Token, created time.Time) {
	meter, err := g.o.Runner.Meter(token.String())
	if err != nil {
		g.o.Logger.Debug("not measuring an attempt, which has probably ended", "token", token.String(), "error", err)
		return
	}
	now := time.Now()
	if latest := now.Add(-maxPause); created.After(latest) { // the leader's clock may be ahead
		created = latest
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.attempts[token] = &attempt{
		meter: meter, seen: now, usage: Usage{Token: token}, nextSample: now.Add(firstSample),
		files: shmFiles{since: created, entries: map[string]bool{}}, shmBefore: g.shm.unclaimed,
	}
	if soon := now.Add(minPause); soon.Before(g.due) || g.due.IsZero() { // the shortest jobs cost nothing
		g.due = soon
	}
	chans.Notify(g.wake)
}

// Usage returns the latest figures of the running attempts, ordered by token. The caller must not
// modify them.
func (g *Guard) Usage() []Usage { return *g.live.Load() }

// Share returns the share of an attempt that is about to start. a.GPUs lists the GPUs of this
// machine. The replica may not have the attempt yet.
func (g *Guard) Share(a *fsm.Attempt, s *fsm.Spec) Share {
	v := g.o.View()
	tokens, claims := g.claims(v)
	if i := slices.Index(tokens, a.Token); i >= 0 {
		claims = slices.Delete(claims, i, i+1)
	}
	claims = append(claims, ClaimOf(g.node(v), a.GPUs, a.Share, s.Resources()))
	return Shares(g.o.Capacity, claims)[len(claims)-1]
}

func (g *Guard) node(v fsm.View) *fsm.Node { return cmp.Or(v.Node(g.o.Self), &fsm.Node{}) }

// claims returns the open attempts of this machine and their claims.
func (g *Guard) claims(v fsm.View) (tokens []fsm.Token, claims []Claim) {
	n := g.node(v)
	for p := range v.OpenPartsOn(g.o.Self) {
		tokens = append(tokens, p.Attempt.Token)
		claims = append(claims, ClaimOf(n, p.GPUs, p.Attempt.Share, p.Batch.Spec.Resources()))
	}
	return tokens, claims
}

// Final returns the usage of an attempt that has exited, or nil if nothing is known.
func (g *Guard) Final(token fsm.Token, x executor.Exit) *fsm.ResourceUsage {
	var u fsm.ResourceUsage
	g.mu.Lock()
	if a := g.attempts[token]; a != nil {
		u = a.usage.ResourceUsage
	}
	g.mu.Unlock()
	cpu := x.UserTime + x.SystemTime
	u.CPUTime = max(u.CPUTime, fsm.Millis(cpu.Milliseconds()))
	if ran := x.EndedAt.Sub(x.StartedAt); ran > 0 { // it may have been shorter than a window
		u.PeakMilliCPUs = max(u.PeakMilliCPUs, int64(1000*cpu.Seconds()/ran.Seconds()))
	}
	if u.PeakMemory == 0 {
		u.PeakMemory = uint64(max(0, x.MaxRSS))
	}
	if u == (fsm.ResourceUsage{}) {
		return nil
	}
	tokens, claims := g.claims(g.o.View())
	if i := slices.Index(tokens, token); i >= 0 && u.ShareMemory == 0 {
		share := Shares(g.o.Capacity, claims)[i]
		u.ShareMilliCPUs = int64(1000 * share.CPUs)
		u.ShareMemory = share.Memory
	}
	return &u
}

const (
	// costFactor limits measurements to about 2 % of one core, unless that would leave the attempts
	// unwatched for longer than maxCostPause.
	costFactor   = 50
	maxCostPause = 250 * time.Millisecond
	// keepEnded is how long the figures of an ended attempt wait for its final report.
	keepEnded = 5 * time.Minute
)

// poll measures what is due, or everything if force is set, acts on shortages, and returns the time
// until the next poll.
func (g *Guard) poll(ctx context.Context, force bool) time.Duration {
	g.mu.Lock()
	wait, stops := g.pollLocked(time.Now(), force)
	g.mu.Unlock()
	for _, s := range stops {
		g.stop(ctx, s)
	}
	return wait
}

func (g *Guard) pollLocked(now time.Time, force bool) (time.Duration, []stop) {
	running := g.track(now)
	g.shm.size, g.shm.used = shmSpace(g.o.ShmDir)
	if g.shm.pool().headroom() >= 0 {
		g.shm.cause = shortage.Shortage{}
	}
	if len(running) == 0 {
		g.shm.unclaimed = g.shm.used
		g.due = time.Time{}
		g.live.Store(&[]Usage{})
		return maxPause, nil
	}
	// Checking /dev/shm costs one system call, so a small one is checked more often than the runs.
	shmPause := maxPause
	if g.shm.size > 0 {
		shmPause = pause(g.shm.pool().headroom())
	}
	scan := force || g.shm.needsScan(now)
	if !scan && now.Before(g.due) {
		return min(shmPause, g.due.Sub(now)), nil
	}
	v := g.o.View()
	g.divide(v, running)
	sampled := make([]bool, len(running))
	for i, a := range running {
		sampled[i] = a.measure(now)
		if g.o.Unified != nil {
			a.unified = int64(g.o.Unified(a.usage.Token))
		}
	}
	cost := time.Since(now)
	g.chargeShm(running, scan)
	live := make([]Usage, len(running))
	for i, a := range running {
		a.notePeaks()
		live[i] = a.usage
		if over := a.share.Memory > 0 && a.used() > int64(a.share.Memory); sampled[i] || (over && a.oomScores == nil) {
			a.prefer(over)
		}
	}
	g.live.Store(&live)
	stops, headroom := g.enforce(v, running)
	g.due = now.Add(max(pause(headroom), min(costFactor*cost, maxCostPause)))
	for _, a := range running {
		if a.nextSample.Before(g.due) {
			g.due = a.nextSample
		}
	}
	return max(minPause, min(shmPause, time.Until(g.due))), stops
}

// track notes which attempts have ended, and returns the running ones, ordered by token.
func (g *Guard) track(now time.Time) (running []*attempt) {
	names := g.o.Runner.Running()
	for token, a := range g.attempts {
		switch {
		case a.ended.IsZero() && slices.Contains(names, token.String()):
			running = append(running, a)
		case a.ended.IsZero():
			a.ended = now
			a.meter = nil
			a.files = shmFiles{}
		case now.Sub(a.ended) > keepEnded, now.Sub(a.ended) > recently && !isOpen(g.o.View(), token):
			delete(g.attempts, token)
		}
	}
	slices.SortFunc(running, func(a, b *attempt) int { return strings.Compare(a.usage.Token.String(), b.usage.Token.String()) })
	return running
}

func isOpen(v fsm.View, token fsm.Token) bool {
	a := v.Attempt(token)
	return a != nil && a.Open()
}

// divide updates the shares, which change as reservations come and go. An attempt that the replica
// does not have keeps its last share. If it never had one, it is measured but never stopped.
func (g *Guard) divide(v fsm.View, running []*attempt) {
	tokens, claims := g.claims(v)
	shares := Shares(g.o.Capacity, claims)
	for _, a := range running {
		i := slices.Index(tokens, a.usage.Token)
		if i < 0 {
			continue
		}
		if shares[i].CPUs != a.share.CPUs {
			if err := a.meter.Reweigh(shares[i].CPUs); err != nil {
				g.o.Logger.Debug("could not change the CPU weight of an attempt", "token", a.usage.Token.String(), "error", err)
			}
		}
		a.share = shares[i]
		a.limit = int64(claims[i].Reserved.Memory)
	}
}
