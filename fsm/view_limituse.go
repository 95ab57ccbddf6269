package fsm

import (
	"cmp"

	"github.com/deveronica/cvlab/fsm/message"
)

// usualProject has the experiments for which nobody has named a project.
const usualProject = "default"

// ProjectName is the project of the experiments of a spec.
func (s *Spec) ProjectName() string { return cmp.Or(s.Project, usualProject) }

// GPUsInUse counts the GPUs that open attempts hold, for each person and for each project. It walks all that runs, so whoever looks at many
// experiments counts once.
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

// HasGPUs says whether any machine that runs experiments has a GPU at all. Where none has, device: auto is a CPU slot.
func (v View) HasGPUs() bool {
	for n := range v.Nodes() {
		if len(n.GPUs) > 0 && !n.NoExec {
			return true
		}
	}
	return false
}

// GPUsAsked is how many GPUs an experiment of a spec takes, on all its machines together.
func (v View) GPUsAsked(s *Spec) int64 {
	switch {
	case s.Device.Kind == DeviceGPU:
		return int64(max(1, s.Device.Count)) * int64(max(1, s.Device.Nodes))
	case s.Device.Kind == DeviceAuto && v.HasGPUs():
		return int64(max(1, s.Device.Nodes))
	}
	return 0
}

// Waiting counts the experiments of a person or a project that wait, the held ones included.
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

// WaitingNow counts the experiments that wait, the held ones included, for each person and for each project.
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
	return s.User != "" && s.User == e.User || s.Project != "" && s.Project == e.Project
}

// OverLimit says why a person cannot submit so many experiments of a spec: which limit they would go past. It is zero when they can.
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
			continue // nobody has to count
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

// Name is how a message names a person or a project: "ana", "project vision".
func (s Subject) Name() message.Message {
	if s.Project != "" {
		return message.New("state.project_named", "project", s.Project)
	}
	return message.Plain(s.User)
}

// tooManyBack says which limit is passed by experiments that were sent back to the queue; it is zero for none.
func (t *tx) tooManyBack(ids []uint64) message.Message {
	if t.limits.first() == nil {
		return message.Message{}
	}
	back := map[Subject]int{}
	var subjects []Subject // in an order that is the same everywhere
	for _, id := range ids {
		e := t.view().Experiment(id)
		for _, s := range []Subject{{User: e.User}, {Project: e.Project}} {
			if back[s]++; back[s] == 1 {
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
