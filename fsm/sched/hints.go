package sched

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// hints returns the option changes that would let a blocked experiment start now. Each change is
// tried in a separate pass.
func (ex *explainer) hints(in Input, queue []*fsm.Queued, o outcome) (hints []message.Message) {
	if ex.freeCards == 0 && o.need.gpus > 0 {
		return nil
	}
	startsWith := func(change func(*fsm.Spec)) bool {
		q, b := *o.queued, *o.queued.Submission
		change(&b.Spec)
		b.ID, q.Submission = 0, &b // detach it from the rest of its sweep
		changed := slices.Clone(queue)
		changed[slices.Index(queue, o.queued)] = &q
		trial := newSurvey(in).newPass()
		trial.watch = map[uint64]bool{q.ID: true}
		trial.walk(changed)
		return trial.outcomes[q.ID].cause == starts
	}
	var limits []time.Duration
	for _, c := range ex.reserver.claims {
		// Leave time to resubmit.
		if limit := c.limitBy / 10 * 9; o.need.entry(c) == barred && limit >= 10*time.Second {
			limits = append(limits, limit)
		}
	}
	slices.Sort(limits)
	for _, limit := range slices.Backward(limits[:min(len(limits), 8)]) {
		if startsWith(func(s *fsm.Spec) { s.TimeLimit = fsm.Duration(limit) }) {
			hints = append(hints, message.New("plan.hint_time_limit", "limit", rounded(limit)))
			break
		}
	}
	if len(ex.reserver.claims) > 0 && startsWith(func(s *fsm.Spec) { s.Preemptible = true }) {
		hints = append(hints, message.New("plan.hint_preemptible"))
	}
	lends := slices.ContainsFunc(ex.reserver.claims, func(c *claim) bool { return c.pausable && o.need.entry(c) == barred })
	if lends && ex.s.view.ResumableIn(o.queued.Experiment, o.queued.Submission) == fsm.ResumableUnknown && startsWith(func(s *fsm.Spec) { s.Resumable = new(true) }) {
		hints = append(hints, message.New("plan.hint_resumable"))
	}
	for gpus := o.need.gpus / 2; gpus > 0; gpus /= 2 {
		if startsWith(func(s *fsm.Spec) { s.Device.Count = gpus }) {
			return append(hints, message.New("plan.hint_fewer_gpus", "gpus", gpus))
		}
	}
	return hints
}
