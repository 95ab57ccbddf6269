package present

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/ui/api"
)

// WarnPreemption warns the submitter if the run may be preempted, unless they have asked for that.
func WarnPreemption(v fsm.View, now time.Time, user string, s *fsm.Spec) []api.Problem {
	b := v.NextBatch(user, s, 1)
	e := &fsm.Experiment{ID: b.ID, Priority: s.Priority}
	switch {
	case v.Protected(e, s), s.Preemptible:
		return nil
	case v.Stoppable(e, s):
		return mayBePreempted(message.New("api.preempt_low"))
	}
	for _, r := range OpenReservations(v, now) {
		if in := r.From.Sub(now); in > 0 && !r.IsFor(user) && mayLast(v, e, b, in) && mayRunOn(v, s, r.Nodes) {
			return mayBePreempted(message.New("api.preempt_reservation", "reservation", r.Name(), "nodes", nodeNames(v, r.Nodes), "duration", api.DurationText(max(time.Minute, in.Round(time.Minute)))))
		}
	}
	return nil
}

// mayLast reports whether there is reason to expect that a new experiment runs for longer than d.
// Without a forecast or a time limit, that is assumed only for a reservation that is imminent.
func mayLast(v fsm.View, e *fsm.Experiment, b *fsm.Batch, d time.Duration) bool {
	limit := time.Duration(b.Spec.TimeLimit)
	switch f := v.Forecaster().Waiting(e, b); {
	case limit > 0 && limit <= d:
		return false
	case d <= sched.Imminent:
		return true
	case f.Reliable():
		return f.High > d
	}
	return limit > 0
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
		wantsOther := s.Device.Node != "" && v.FindNode(s.Device.Node) != n
		if n == nil || n.Removed || n.NoExec || wantsOther {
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
