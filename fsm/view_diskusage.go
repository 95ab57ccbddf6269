package fsm

import "cmp"

// DiskUsage calls add with the current size of each attempt's files, keyed by the day on which the
// attempt started. The sum over all days equals DiskOf.
func (v View) DiskUsage(add func(k UsageKey, bytes uint64)) {
	for _, a := range v.attempts.all() {
		e := v.experiments.get(a.Experiment)
		if e == nil || a.DiskBytes == 0 {
			continue
		}
		at := e.began(a)
		if a.StartedAt.IsZero() {
			at = cmp.Or(a.AssignedAt, at)
		}
		add(v.redactUsage(UsageKey{Day: DayOf(at), User: e.User, Project: e.Project, Node: a.Node}), a.DiskBytes)
	}
}
