package fsm

import (
	"cmp"

	"github.com/deveronica/cvlab/fsm/message"
)

// ProjectName returns the project of a spec's experiments.
func (s *Spec) ProjectName() string { return cmp.Or(s.Project, SharedProject) }

// GPUsInUse counts the GPUs that open attempts hold, per user and per project. It scans all open
// attempts, so callers that process many experiments should call it once.
func (v View) GPUsInUse() map[Subject]int64 {
	used := map[Subject]int64{}
	for a := range v.Open("") {
		e := v.Experiment(a.Experiment)
		if e == nil {
			continue
		}
		for _, p := range a.Parts() {
			if n := int64(len(p.GPUs)); n > 0 && p.Open() {
				used[Subject{User: e.User}] += n
				used[Subject{Project: e.Project}] += n
			}
		}
	}
	return used
}

// HasGPUs reports whether any machine that runs experiments has a GPU. If none has, device: auto
// means a CPU slot.
func (v View) HasGPUs() bool {
	for n := range v.Nodes() {
		if len(n.GPUs) > 0 && !n.NoExec {
			return true
		}
	}
	return false
}

// GPUsAsked returns the number of GPUs that an experiment with this spec needs across all its
// machines.
func (v View) GPUsAsked(s *Spec) int64 {
	switch {
	case s.Device.Kind == DeviceGPU:
		return int64(max(1, s.Device.Count)) * int64(max(1, s.Device.Nodes))
	case s.Device.Kind == DeviceAuto && v.HasGPUs():
		return int64(max(1, s.Device.Nodes))
	}
	return 0
}

// Waiting counts the queued experiments of a user or project, including held ones.
func (v View) Waiting(s Subject) int64 {
	count := int64(0)
	for _, status := range []Status{Pending, Held} {
		for e := range v.ByStatus(status) {
			if s.has(e) {
				count++
			}
		}
	}
	return count
}

// WaitingNow counts the queued experiments, including held ones, per user and per project.
func (v View) WaitingNow() map[Subject]int64 {
	waiting := map[Subject]int64{}
	for _, status := range []Status{Pending, Held} {
		for e := range v.ByStatus(status) {
			waiting[Subject{User: e.User}]++
			waiting[Subject{Project: e.Project}]++
		}
	}
	return waiting
}

func (s Subject) has(e *Experiment) bool {
	return (s.User != "" && s.User == e.User) || (s.Project != "" && s.Project == e.Project)
}

// OverLimit returns a message naming the limit that a user would exceed by submitting count
// experiments of a spec. It returns the zero message if no limit would be exceeded.
func (v View) OverLimit(user string, s *Spec, count int) message.Message {
	if v.limits.first() == nil {
		return message.Message{}
	}
	for _, subject := range []Subject{{User: user}, {Project: s.ProjectName()}} {
		in := v.LimitsOf(subject)
		if asked := v.GPUsAsked(s); asked > 0 && !in.GPUs.Allows(asked) {
			return message.New("state.over_gpu_limit", "gpus", asked, "limit", in.GPUs.Of.Whose(), "most", in.GPUs.Most)
		}
		if in.Waiting.Most == Unlimited {
			continue // no need to count
		}
		if waiting := v.Waiting(subject); !in.Waiting.Allows(waiting + int64(count)) {
			return in.Waiting.exceeded(subject, waiting, count)
		}
	}
	return message.Message{}
}

func (b Bound) exceeded(s Subject, waiting int64, more int) message.Message {
	return message.New("state.over_waiting_limit", "who", s.Name(), "waiting", waiting, "more", more, "limit", b.Of.Whose(), "most", b.Most)
}

// Name returns the name of a user or project for use in messages: "ana", "project vision".
func (s Subject) Name() message.Message {
	if s.Project != "" {
		return message.New("state.project_named", "project", s.Project)
	}
	return message.Plain(s.User)
}

// requeueOverLimit returns a message naming the limit that requeued experiments exceed, or the zero
// message if there is none.
func (t *tx) requeueOverLimit(ids []uint64) message.Message {
	if t.limits.first() == nil {
		return message.Message{}
	}
	back := map[Subject]int{}
	var subjects []Subject // in deterministic order
	for _, id := range ids {
		e := t.view().Experiment(id)
		for _, s := range []Subject{{User: e.User}, {Project: e.Project}} {
			back[s]++
			if back[s] == 1 {
				subjects = append(subjects, s)
			}
		}
	}
	for _, s := range subjects {
		bound := t.view().LimitsOf(s).Waiting
		if bound.Most == Unlimited {
			continue
		}
		if waiting := t.view().Waiting(s); !bound.Allows(waiting) {
			return bound.exceeded(s, waiting-int64(back[s]), back[s])
		}
	}
	return message.Message{}
}
