package server

import (
	"net/http"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/handler"
	"github.com/deveronica/cvlab/ui/api/present"
)

// warnPreemption tells a submission, before it is stored, whether it may be preempted. To ask the planner costs a plan, so that is done
// only where backfill is possible: something waits although a GPU is not held.
func (s *Server) warnPreemption(r *http.Request, c *fsm.Submit) []api.Problem {
	v, user, backfilled := s.View(r), handler.CallerOf(r).User, false
	if v.Version() >= fsm.VersionOfScheduling && !c.Hold && c.Spec.Device.Kind != fsm.DeviceCPU && present.AnyPending(v) && hasUnheldGPU(v) {
		fits, err := s.o.Machines.Fits(r.Context(), user, &c.Spec, c.Spec.Count())
		backfilled = err == nil && fits.Backfilled
	}
	return present.WarnPreemption(v, s.nowOf(v), user, &c.Spec, backfilled)
}

func hasUnheldGPU(v fsm.View) bool {
	for n := range v.Nodes() {
		if !n.NoExec && !n.Draining && slices.ContainsFunc(n.GPUs, func(g fsm.GPU) bool { return v.Holder(g.UUID) == nil }) {
			return true
		}
	}
	return false
}
