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

// GPULoads measures for how long the attempts of this machine hold GPUs that do nothing.
type GPULoads struct {
	Self    string // this node's ID
	State   *fsm.State
	Reading func() gpu.Reading
	Peak    func(fsm.Token) uint64 // of its GPU memory
	Commit  func(context.Context, fsm.Entry) (fsm.Result, error)
	Logger  *slog.Logger

	mu    sync.Mutex
	known map[fsm.Token]fsm.GPULoad
}

const (
	loadEvery = time.Second
	// loadGap is the longest time that one look stands for. A machine that was asleep, or whose driver hung, has measured nothing meanwhile.
	loadGap = 10 * time.Second
	// tellLoadEvery is how often the cluster is told of what still runs. A restart of the node forgets no more than that.
	tellLoadEvery = 5 * time.Minute
)

// Run measures until ctx ends.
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

// look counts the time since the last look for each GPU whose load is known now.
func (l *GPULoads) look(passed time.Duration, r gpu.Reading, now time.Time) {
	if passed > loadGap || now.Sub(r.Taken) > loadGap {
		passed = 0
	}
	v := l.State.View()
	l.mu.Lock()
	defer l.mu.Unlock()
	known := map[fsm.Token]fsm.GPULoad{} // without those that have ended
	for a := range v.Open(l.Self) {
		p := a.On(l.Self)
		if a.State != fsm.AttemptStarted || len(p.GPUs) == 0 {
			continue
		}
		load, seen := l.known[a.Token]
		if !seen {
			load = p.Load // from before this node's restart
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

// Of gives what was measured of an attempt, nil for nothing.
func (l *GPULoads) Of(token fsm.Token) *fsm.GPULoad {
	l.mu.Lock()
	defer l.mu.Unlock()
	load := l.known[token]
	if l.State.View().Version() >= fsm.VersionOfScheduling { // an older state refuses an entry that has it
		load.Memory = max(load.Memory, l.Peak(token))
	}
	if load != (fsm.GPULoad{}) {
		return &load
	}
	return nil
}

// tell commits what is known of the attempts that run here.
func (l *GPULoads) tell(ctx context.Context) {
	v := l.State.View()
	if v.Version() < fsm.VersionOfUsage {
		return
	}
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
	// What is not taken now is told again, or with the end.
	if r, err := l.Commit(ctx, fsm.Entry{By: l.Self, At: time.Now().UTC(), Command: c}); err != nil || r.Refused() {
		l.Logger.DebugContext(ctx, "could not commit GPU load", "error", err, "why", r.Message)
	}
}
