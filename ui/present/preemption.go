package present

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// WarnPreemption warns the submitter if the run may be preempted. backfilled is the same as in
// api.Fits.
func WarnPreemption(v fsm.View, now time.Time, user string, s *fsm.Spec, backfilled bool) []api.Problem {
	b := v.NextBatch(user, s, 1)
	e := &fsm.Experiment{ID: b.ID, Priority: s.Priority}
	switch {
	case v.Protected(e, s):
		return nil
	case s.Preemptible:
		return mayBePreempted(message.New("api.preempt_option"))
	case v.Stoppable(e, s):
		return mayBePreempted(message.New("api.preempt_low"))
	}
	for _, r := range OpenReservations(v, now) {
		endsBefore := s.TimeLimit > 0 && !now.Add(time.Duration(s.TimeLimit)).After(r.From)
		if r.From.After(now) && !r.IsFor(user) && !endsBefore && mayRunOn(v, s, r.Nodes) {
			return mayBePreempted(message.New("api.preempt_reservation", "reservation", r.Name(), "nodes", nodeNames(v, r.Nodes), "duration", api.DurationText(r.From.Sub(now).Round(time.Second))))
		}
	}
	// Planning every submission would be too expensive. While GPUs are reserved, any experiment
	// with a forecast may be backfilled, now or later.
	if backfilled || v.Promise() != nil && s.Device.Kind != fsm.DeviceCPU && s.Priority < fsm.Urgent && v.Forecaster().Waiting(e, b).Basis != fsm.BasisNone {
		return mayBePreempted(message.New("api.preempt_backfill"))
	}
	return nil
}

// WarnLowered warns a user who lowered experiments to priority low that they may now be preempted.
func WarnLowered(v fsm.View, ids []uint64) []api.Problem {
	for _, id := range ids {
		if e := v.Experiment(id); e != nil && !e.Status.Ended() && v.Stoppable(e, v.Spec(e)) {
			return mayBePreempted(message.New("api.preempt_low"))
		}
	}
	return nil
}

func mayBePreempted(why message.Message) []api.Problem {
	return []api.Problem{api.NewProblem("", why, message.New("api.preempt_checkpoints"))}
}

// mayRunOn reports whether a spec can run on any of the given machines.
func mayRunOn(v fsm.View, s *fsm.Spec, ids []string) bool {
	return slices.ContainsFunc(ids, func(id string) bool {
		n := v.Node(id)
		if n == nil || n.Removed || n.NoExec || s.Device.Node != "" && v.FindNode(s.Device.Node) != n {
			return false
		}
		for key, want := range s.Where {
			if key != fsm.WhereGPU && n.Labels[key] != want {
				return false
			}
		}
		return s.Device.Kind != fsm.DeviceGPU || len(n.GPUs) >= s.Device.Count
	})
}
