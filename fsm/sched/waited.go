package sched

import (
	"cmp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// waited explains how long an experiment waited for its latest attempt. The explanation is derived
// from the slots that other attempts held at the time, so it needs no extra state. It assumes the
// current machines and limits.
func (ex *explainer) waited(e *fsm.Experiment) []message.Message {
	a := ex.s.view.Attempt(e.Token)
	if a == nil || a.StartedAt.IsZero() || (e.Origin != "" && a.Number == 1) {
		return nil
	}
	from := a.StartedAt.Add(-time.Duration(a.Waited) * time.Millisecond)
	to := a.AssignedAt
	var lines []message.Message
	if before := from.Sub(e.CreatedAt); a.Number == 1 && before >= time.Second {
		lines = append(lines, message.New("plan.waited_not_ready", "duration", rounded(before)))
	}
	if to.Sub(from) < time.Second {
		lines = append(lines, message.New("plan.waited_not"))
	} else {
		lines = append(lines, message.New("plan.waited", "duration", rounded(to.Sub(from))))
		lines = append(lines, ex.newWaitHistory(e, a).explain(from, to)...)
	}
	if setup := a.StartedAt.Sub(to); setup >= 2*time.Second {
		lines = append(lines, message.New("plan.waited_setup", "duration", rounded(setup)))
	}
	switch a.Backfill {
	case fsm.BackfillLimit:
		lines = append(lines, message.New("plan.backfilled_by_limit"))
	case fsm.BackfillForecast:
		lines = append(lines, message.New("plan.backfilled_by_forecast"))
	case fsm.BackfillPausable:
		lines = append(lines, message.New("plan.backfilled_pausable"))
	case fsm.BackfillStoppable:
		lines = append(lines, message.New("plan.backfilled_stoppable"))
	}
	return lines
}

// waitHistory replays the slots that other attempts held while one experiment waited.
type waitHistory struct {
	*survey
	experiment *fsm.Experiment
	batch      *batch
	need       *need
	suitable   map[string]*machine // by GPU UUID, or by machine ID for CPU slots
	holders    map[string]int      // by the same key
	free       map[*machine]int
	reserved   map[*machine]int
	uncopied   map[*machine]int           // inputs that it lacks
	resources  map[*machine]fsm.Resources // reserved by other attempts
	gpus       map[fsm.Subject]int64
	siblings   int
}

// change is the acquisition or release of a resource.
type change struct {
	at    time.Time
	by    int
	apply func(by int)
}

func (ex *explainer) newWaitHistory(e *fsm.Experiment, a *fsm.Attempt) *waitHistory {
	b := ex.demand.batchOf(ex.s.view.Batch(e.Batch))
	k := keyOf(b.spec, ex.s.hasGPU)
	k.gpus = len(a.GPUs)
	k.leastMemory = e.LeastMemory
	k.closed = ex.demand.closedTo(b.user)
	h := &waitHistory{
		survey: ex.s, experiment: e, batch: b, need: newNeed(ex.s.view, k, b.spec),
		suitable: map[string]*machine{}, holders: map[string]int{}, free: map[*machine]int{}, reserved: map[*machine]int{}, uncopied: map[*machine]int{}, gpus: map[fsm.Subject]int64{},
		resources: map[*machine]fsm.Resources{},
	}
	for _, m := range ex.s.machines {
		if a.On(m.ID) == nil && !h.need.admits(m) {
			continue
		}
		if k.gpus == 0 {
			h.suitable[m.ID] = m
			h.free[m] = m.CPUSlots
			continue
		}
		for _, c := range h.need.askedOf(m) {
			h.suitable[c.UUID] = m
			h.free[m]++
		}
	}
	return h
}

func (h *waitHistory) explain(from, to time.Time) []message.Message {
	changes := []change{{to, 0, func(int) {}}}
	during := func(begin, end time.Time, apply func(int)) bool {
		end = cmp.Or(end, to)
		if !begin.Before(to) || !end.After(from) {
			return false
		}
		changes = append(changes, change{begin, 1, apply}, change{end, -1, apply})
		return true
	}
	for r := range h.view.Reservations() {
		for _, id := range r.Nodes {
			if !r.IsFor(h.experiment.User) {
				during(r.From, r.To, func(by int) { h.reserved[h.byID[id]] += by })
			}
		}
	}
	on := h.view.Attempt(h.experiment.Token)
	for _, in := range h.batch.spec.Inputs {
		for _, m := range h.machines {
			apply := func(by int) { h.uncopied[m] += by }
			if held := h.view.Tree(in.Tree).Holder(m.ID); held != nil && held.State == fsm.HolderComplete {
				during(from, held.Since, apply)
			} else if on.On(m.ID) == nil && h.view.Tree(in.Tree) != nil {
				during(from, to, apply)
			}
		}
	}
	var users []string
	var later []uint64
	for e := range h.view.Experiments() {
		if e == h.experiment || (e.Status.Ended() && e.EndedAt.Before(from)) || e.CreatedAt.After(to) {
			continue
		}
		for a := range h.view.Attempts(e.ID) {
			overlaps := during(a.AssignedAt, a.EndedAt, func(by int) { h.hold(e, a, by) })
			if overlaps && h.competes(a) {
				users = append(users, e.User)
				if e.ID > h.experiment.ID && !a.AssignedAt.Before(from) {
					later = append(later, e.ID)
				}
			}
		}
	}
	lines := h.replay(changes, from, to)
	if len(users) > 0 {
		lines = append(lines, message.New("plan.waited_for_people", "users", few(slices.Compact(slices.Sorted(slices.Values(users))))))
	}
	if len(later) > 0 {
		lines = append(lines, message.New("plan.waited_for_later", "experiments", numbered(later)))
	}
	return lines
}

func (h *waitHistory) competes(a *fsm.Attempt) bool {
	return slices.ContainsFunc(a.Parts(), func(p fsm.Part) bool {
		return (len(p.GPUs) == 0 && h.suitable[p.Node] != nil) || slices.ContainsFunc(p.GPUs, func(uuid string) bool { return h.suitable[uuid] != nil })
	})
}

func (h *waitHistory) hold(e *fsm.Experiment, a *fsm.Attempt, by int) {
	if e.Batch == h.experiment.Batch {
		h.siblings += by
	}
	for _, p := range a.Parts() {
		h.gpus[fsm.Subject{User: e.User}] += int64(by * len(p.GPUs))
		h.gpus[fsm.Subject{Project: e.Project}] += int64(by * len(p.GPUs))
		m := h.byID[p.Node]
		reserved := h.view.Batch(e.Batch).Spec.Resources()
		if by > 0 {
			h.resources[m] = h.resources[m].Plus(reserved)
		} else {
			h.resources[m] = h.resources[m].Minus(reserved)
		}
		if len(p.GPUs) == 0 {
			h.free[h.suitable[p.Node]] -= by
		}
		for _, uuid := range p.GPUs {
			before := h.holders[uuid]
			h.holders[uuid] += by
			h.free[h.suitable[uuid]] += min(1, before) - min(1, h.holders[uuid])
		}
	}
}

// replay sums how long each cause applied, in order of first occurrence.
func (h *waitHistory) replay(changes []change, from, to time.Time) (lines []message.Message) {
	slices.SortStableFunc(changes, func(a, b change) int { return a.at.Compare(b.at) })
	var causes []message.Message
	// Slots are briefly free between any two runs.
	took := map[message.Message]time.Duration{}
	least := max(time.Second/2, to.Sub(from)/20)
	for _, c := range changes {
		if c.at.After(from) && !c.at.After(to) {
			cause := h.cause()
			if took[cause] == 0 {
				causes = append(causes, cause)
			}
			took[cause] += c.at.Sub(from)
			from = c.at
		}
		c.apply(c.by)
	}
	for _, cause := range causes {
		if took[cause] >= least {
			lines = append(lines, message.New("plan.waited_because", "duration", rounded(took[cause]), "reason", cause))
		}
	}
	return lines
}

func (h *waitHistory) cause() message.Message {
	if most := h.batch.spec.MaxParallel; most > 0 && h.siblings >= most {
		return message.New("plan.was_max_parallel", "max_parallel", most)
	}
	for _, a := range h.batch.allowances {
		if gpus := h.need.gpusAtOnce(); gpus > 0 && !a.Allows(h.gpus[a.Subject]+gpus) {
			return message.New("plan.was_at_limit", "who", a.Name(), "most", a.Most)
		}
	}
	free := 0
	enough := 0
	unreserved := 0
	supplied := 0
	withResources := 0
	for _, m := range h.machines {
		free += max(0, h.free[m])
		if h.free[m] >= max(1, h.need.gpus) {
			enough++
			if h.reserved[m] == 0 {
				unreserved++
				if h.uncopied[m] == 0 {
					supplied++
					if m.Capacity.Minus(h.resources[m]).Covers(h.need.resources) {
						withResources++
					}
				}
			}
		}
	}
	switch {
	case free == 0 && h.need.gpus == 0:
		return message.New("plan.was_cpu_busy")
	case free == 0:
		return message.New("plan.was_busy")
	case enough < h.need.nodes:
		return message.New("plan.was_too_few")
	case unreserved < h.need.nodes:
		return message.New("plan.was_reserved")
	case supplied < h.need.nodes:
		return message.New("plan.was_uncopied")
	case withResources < h.need.nodes:
		return message.New("plan.was_resources")
	}
	return message.New("plan.was_unavailable")
}
