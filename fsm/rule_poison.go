package fsm

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// maxDowned is the number of machines or GPUs lost while running one experiment at which it is
// considered the cause.
const maxDowned = 3

// blameForLoss records the machine or GPU that was lost with the attempt, and reports whether the
// experiment has now reached maxDowned.
func (t *tx) blameForLoss(e *Experiment, a *Attempt) bool {
	p := a.Blamed()
	lost := ""
	switch a.Class {
	case ClassNodeLost, ClassSupervisorLost:
		lost = p.Node
	case ClassGPUFault:
		lost = p.Node // with several GPUs, the faulty one is unknown
		if len(p.GPUs) == 1 {
			lost = p.GPUs[0]
		}
	default:
		return false
	}
	if t.meta.version() >= Version3 && a.Class == ClassNodeLost {
		withOthers := t.noteLostNode(e, a, p.Node)
		if withOthers {
			return false
		}
	}
	if !slices.Contains(e.Downed, lost) {
		e.Downed = append(slices.Clone(e.Downed), lost) // the stored record is shared
	}
	return len(e.Downed) >= maxDowned
}

func blamedMessage(v View, e *Experiment) message.Message {
	names := make([]string, 0, len(e.Downed))
	for _, x := range e.Downed {
		if n := v.Node(x); n != nil {
			x = n.Name
		}
		names = append(names, x)
	}
	return message.New("state.held_as_cause", "lost", names)
}

// together is the window within which machines reported lost are assumed to share a cause.
// After a power loss, some are switched on late.
const together = time.Hour

// noteLostNode records that a machine was lost, and reports whether other machines were lost
// while the attempt ran on it. In that case the experiment is not the cause, and neither are the
// experiments that were blamed when the first of these machines was reported.
func (t *tx) noteLostNode(e *Experiment, a *Attempt, node string) bool {
	var others []string
	for n := range t.view().Nodes() {
		if n.ID != node && n.LostAt.After(a.StartedAt) && t.now.Sub(n.LostAt) < together {
			others = append(others, n.ID)
		}
	}
	if n := t.view().Node(node); n != nil && !n.Removed {
		lost := *n
		lost.LostAt = t.now
		t.put(&lost)
	}
	if len(others) == 0 {
		return false
	}
	e.Downed = without(e.Downed, others)
	for _, status := range []Status{Pending, Held, Running} {
		for _, other := range slices.Collect(t.view().ByStatus(status)) {
			if other.ID != e.ID && !t.followed(other, node, others) {
				t.clearBlame(other.ID, others)
			}
		}
	}
	return true
}

// followed reports whether an experiment started on a machine after one of the others was lost,
// which the experiment may have caused.
func (t *tx) followed(e *Experiment, node string, others []string) bool {
	a := t.view().Attempt(e.Token)
	return a != nil && a.On(node) != nil && slices.ContainsFunc(others, func(id string) bool { return a.StartedAt.After(t.view().Node(id).LostAt) })
}

// clearBlame removes machines from an experiment's Downed list, and releases the experiment if it
// was held because of them.
func (t *tx) clearBlame(id uint64, nodes []string) {
	e := t.experiment(id)
	left := without(e.Downed, nodes)
	if len(left) == len(e.Downed) {
		return
	}
	if e.Status == Held && len(e.Downed) >= maxDowned && len(left) < maxDowned {
		e.Status = Pending
		e.Message = message.Message{}
	}
	e.Downed = left
	t.putExperiment(e)
}

// madeProgress reports whether an attempt made progress, that is, was paused or published a
// checkpoint from which the next attempt resumes. An experiment that makes progress eventually
// finishes, however often machines are lost.
func (t *tx) madeProgress(e *Experiment, a *Attempt) bool {
	if t.meta.version() < Version4 {
		return false
	}
	known := t.view().Checkpoints(e.ID)
	return a.Class == ClassPaused || (len(known) > 0 && known[0].Token == a.Token)
}

func without(list, gone []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(x string) bool { return slices.Contains(gone, x) })
}
