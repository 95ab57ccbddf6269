package executor

import (
	"fmt"
	"strings"

	"github.com/deveronica/cvlab/executor/cgroup"
	"github.com/deveronica/cvlab/executor/supervisor"
)

// Meter returns a meter of a running attempt's CPU, memory and I/O. Keep it for as long as the
// attempt runs, because it caches expensive measurements.
func (r *Runner) Meter(token string) (*cgroup.Meter, error) {
	r.mu.Lock()
	a, err := r.getLocked(token, Running)
	r.mu.Unlock()
	if err != nil {
		return nil, fmt.Errorf("measure attempt %s: %w", token, err)
	}
	return supervisor.NewMeter(a.dir, a.rec)
}

// writePlan stores a job's limits for its supervisor. Without them the job still runs, and the node
// polls its usage.
func (r *Runner) writePlan(job Job) {
	plan := cgroup.Plan{Parent: r.opts.Parent, Limits: job.Resources}
	if plan == (cgroup.Plan{}) {
		return
	}
	if err := supervisor.WritePlan(r.dir(job.Token), plan); err != nil {
		r.log.Warn("record the limits of an attempt", "token", job.Token, "error", err)
	}
}

// pruneGroups removes the cgroups that no running supervisor owns.
func (r *Runner) pruneGroups() {
	cgroup.Prune(r.opts.Parent, func(name string) bool {
		token := strings.TrimPrefix(name[:strings.LastIndexByte(name, '-')], "cvlab-")
		return r.Occupied(token)
	})
}
