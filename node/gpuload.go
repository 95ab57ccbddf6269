package node

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/gpu"
)

// gpuLoads measures for how long the attempts of this machine hold GPUs that do nothing.
type gpuLoads struct {
	self    string // this node's ID
	state   *fsm.State
	reading func() gpu.Reading
	peak    func(fsm.Token) uint64 // of its GPU memory
	commit  func(context.Context, fsm.Entry) (fsm.Result, error)
	logger  *slog.Logger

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
func (l *gpuLoads) Run(ctx context.Context) error {
	tick := time.NewTicker(loadEvery)
	defer tick.Stop()
	last, told := time.Now(), time.Now()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case now := <-tick.C:
			l.look(now.Sub(last), l.reading(), now)
			last = now
			if now.Sub(told) >= tellLoadEvery {
				told = now
				l.tell(ctx)
			}
		}
	}
}

// look counts the time since the last look for each GPU whose load is known now.
func (l *gpuLoads) look(passed time.Duration, r gpu.Reading, now time.Time) {
	if passed > loadGap || now.Sub(r.Taken) > loadGap {
		passed = 0
	}
	v := l.state.View()
	l.mu.Lock()
	defer l.mu.Unlock()
	known := map[fsm.Token]fsm.GPULoad{} // without those that have ended
	for a := range v.Open(l.self) {
		p := a.On(l.self)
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

// of gives what was measured of an attempt, nil for nothing.
func (l *gpuLoads) of(token fsm.Token) *fsm.GPULoad {
	l.mu.Lock()
	defer l.mu.Unlock()
	load := l.known[token]
	if l.state.View().Version() >= fsm.VersionOfScheduling { // an older state refuses an entry that has it
		load.Memory = max(load.Memory, l.peak(token))
	}
	if load != (fsm.GPULoad{}) {
		return &load
	}
	return nil
}

// tell commits what is known of the attempts that run here.
func (l *gpuLoads) tell(ctx context.Context) {
	v := l.state.View()
	if v.Version() < fsm.VersionOfUsage {
		return
	}
	c := &fsm.ReportLoad{Node: l.self}
	for a := range v.Open(l.self) {
		if load := l.of(a.Token); load != nil && *load != a.On(l.self).Load {
			c.Runs = append(c.Runs, fsm.AttemptLoad{Token: a.Token, GPULoad: *load})
		}
	}
	if len(c.Runs) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, loadGap)
	defer cancel()
	// What is not taken now is told again, or with the end.
	if r, err := l.commit(ctx, fsm.Entry{By: l.self, At: time.Now().UTC(), Command: c}); err != nil || r.Refused() {
		l.logger.DebugContext(ctx, "the load of GPUs was not taken", "error", err, "why", r.Message)
	}
}
