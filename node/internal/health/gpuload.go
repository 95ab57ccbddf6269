package health

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/gpu"
)

// GPULoads measures how long the attempts on this machine hold idle GPUs.
type GPULoads struct {
	Self    string // this node's ID
	State   *fsm.State
	Reading func() gpu.Reading
	Peak    func(fsm.Token) uint64 // an attempt's peak GPU memory
	Commit  func(context.Context, fsm.Entry) (fsm.Result, error)
	Logger  *slog.Logger

	mu    sync.Mutex
	known map[fsm.Token]fsm.GPULoad
}

const (
	loadEvery = time.Second
	// loadGap is the longest interval that one sample may represent. Nothing was measured while the
	// machine was asleep or its driver hung.
	loadGap = 10 * time.Second
	// tellLoadEvery is how often the load of running attempts is reported to the cluster. A node
	// restart loses at most this much.
	tellLoadEvery = 5 * time.Minute
)

// Run measures until ctx is done.
func (l *GPULoads) Run(ctx context.Context) error {
	tick := time.NewTicker(loadEvery)
	defer tick.Stop()
	last, told := time.Now(), time.Now()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case now := <-tick.C:
			l.look(now.Sub(last), l.Reading(), now)
			last = now
			if now.Sub(told) >= tellLoadEvery {
				told = now
				l.tell(ctx)
			}
		}
	}
}

// look adds the time since the last sample for each GPU whose load is currently known.
func (l *GPULoads) look(passed time.Duration, r gpu.Reading, now time.Time) {
	if passed > loadGap || now.Sub(r.Taken) > loadGap {
		passed = 0
	}
	v := l.State.View()
	l.mu.Lock()
	defer l.mu.Unlock()
	known := map[fsm.Token]fsm.GPULoad{} // drops attempts that have ended
	for a := range v.Open(l.Self) {
		p := a.On(l.Self)
		if a.State != fsm.AttemptStarted || len(p.GPUs) == 0 {
			continue
		}
		load, seen := l.known[a.Token]
		if !seen {
			load = p.Load // from before the node restarted
		}
		for _, g := range r.GPUs {
			if g.State != gpu.OK || g.LoadUnknown || !slices.Contains(p.GPUs, g.UUID) {
				continue
			}
			load.Measured += fsm.Millis(passed.Milliseconds())
			if g.Utilization <= fsm.IdleLoad {
				load.Idle += fsm.Millis(passed.Milliseconds())
			}
		}
		known[a.Token] = load
	}
	l.known = known
}

// Of returns the measured load of an attempt, or nil if there is none.
func (l *GPULoads) Of(token fsm.Token) *fsm.GPULoad {
	l.mu.Lock()
	defer l.mu.Unlock()
	load := l.known[token]
	load.Memory = max(load.Memory, l.Peak(token))
	if load != (fsm.GPULoad{}) {
		return &load
	}
	return nil
}

// tell commits the measured load of the local attempts.
func (l *GPULoads) tell(ctx context.Context) {
	v := l.State.View()
	c := &fsm.ReportLoad{Node: l.Self}
	for a := range v.Open(l.Self) {
		if load := l.Of(a.Token); load != nil && *load != a.On(l.Self).Load {
			c.Runs = append(c.Runs, fsm.AttemptLoad{Token: a.Token, GPULoad: *load})
		}
	}
	if len(c.Runs) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, loadGap)
	defer cancel()
	// A report that is not committed now is sent again later, or when the attempt ends.
	if r, err := l.Commit(ctx, fsm.Entry{By: l.Self, At: time.Now().UTC(), Command: c}); err != nil || r.Refused() {
		l.Logger.DebugContext(ctx, "could not commit GPU load", "error", err, "why", r.Message)
	}
}
