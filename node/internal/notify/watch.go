package notify

import (
	"context"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

const (
	// lostAfter is how long a machine must be unreachable before users are notified. A restart
	// takes less time.
	lostAfter = 5 * time.Minute
	// idleAfter is how long an attempt may leave its GPUs idle.
	idleAfter = 30 * time.Minute
	lookEvery = 10 * time.Second
)

// watch reports offline machines and GPUs that are held idle.
func (n *Notifier) watch(ctx context.Context) error {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	w := watcher{idleSince: map[fsm.Token]time.Time{}}
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case now := <-tick.C:
			for _, c := range w.look(n.o.Cluster.State().View(), n.o.Health(), now) {
				n.commit(ctx, c)
			}
		}
	}
}

// watcher tracks how long attempts have left their GPUs idle. A new leader restarts the count.
type watcher struct {
	idleSince map[fsm.Token]time.Time
	began     time.Time
}

// look returns commands for the events that are not yet recorded in the state.
func (w *watcher) look(v fsm.View, health map[string]sched.Health, now time.Time) []fsm.Command {
	if w.began.IsZero() {
		w.began = now
	}
	var found []fsm.Command
	for m := range v.Nodes() {
		silent := now.Sub(w.began) // for a machine never heard from
		if h, heard := health[m.ID]; heard {
			silent = h.Heard
		}
		switch {
		case !m.ReportedLost && silent >= lostAfter && !m.Draining:
			// A draining machine may be powered off.
			found = append(found, &fsm.ReportLost{Node: m.ID})
		case m.ReportedLost && silent < lookEvery:
			found = append(found, &fsm.ReportLost{Node: m.ID, Back: true})
		}
	}
	idle := map[fsm.Token]time.Time{}
	for a := range v.Open("") {
		if a.State != fsm.AttemptStarted || a.ReportedIdle || !leavesIdle(a, health) {
			continue
		}
		since, known := w.idleSince[a.Token]
		if !known {
			since = now
		}
		idle[a.Token] = since
		if now.Sub(since) >= idleAfter {
			found = append(found, &fsm.ReportIdle{Token: a.Token})
		}
	}
	w.idleSince = idle
	return found
}

// leavesIdle reports whether an attempt has GPUs and all of them are known to be idle.
func leavesIdle(a *fsm.Attempt, health map[string]sched.Health) bool {
	gpus := 0
	for _, p := range a.Parts() {
		h, known := health[p.Node]
		if !known || h.Heard > time.Minute {
			return false
		}
		for _, uuid := range p.GPUs {
			gpus++
			i := slices.IndexFunc(h.GPUs, func(g sched.GPUHealth) bool { return g.UUID == uuid })
			if i < 0 || h.GPUs[i].State != sched.StateOK || h.GPUs[i].LoadUnknown || h.GPUs[i].Utilization > fsm.IdleLoad {
				return false
			}
		}
	}
	return gpus > 0
}
