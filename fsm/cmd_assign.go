package fsm

import (
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Assign gives one pending experiment to one node and its GPUs, or to all nodes of a gang at once. The state that the planner saw may
// be old by now, so everything is checked again here; a refused Assign means: plan again.
type Assign struct {
	Experiment uint64 `json:"experiment"`
	Node       string `json:"node"`
	// GPUs are the UUIDs to hold; none means one of the node's CPU slots.
	GPUs []string `json:"gpus,omitempty"`
	// Others are the slots of the further ranks of a gang; Node and GPUs are rank 0's.
	Others []Slot `json:"others,omitempty"`
	// Lease is how long the attempt may go on without a word from the cluster; 0 holds for ever.
	Lease Duration `json:"lease,omitempty"`
	// Backfill and Share become the attempt's.
	Backfill Backfill `json:"backfill,omitempty" since:"7"`
	Share    uint64   `json:"share,omitempty" since:"7"`
	// Borrowed reports that a resumable experiment gets idle GPUs beyond its user's limit, or, with
	// BackfillPausable, GPUs that are reserved for another experiment.
	Borrowed bool `json:"borrowed,omitempty" since:"17"`
	// Overtook reports that an experiment which is not resumable gets the GPUs of a paused one.
	Overtook bool `json:"overtook,omitempty" since:"17"`
	// Point has the values for a trial of a search that has none yet.
	Point Point `json:"point,omitempty" since:"8"`
}

// Kind implements Command.
func (*Assign) Kind() string { return "assign" }

func (c *Assign) apply(t *tx) Result {
	e := t.experiment(c.Experiment)
	if e == nil {
		return refuse(NotFound, message.New("state.experiment_not_found", "experiment", c.Experiment))
	}
	if e.Status != Pending {
		return refuse(Conflict, message.New("state.experiment_is", "experiment", e.ID, "status", message.Word(e.Status)))
	}
	if last := t.view().Attempt(e.Token); last != nil && last.Open() {
		return refuse(Conflict, message.New("state.attempt_open", "attempt", last.Token, "experiment", e.ID))
	}
	if c.Lease < 0 {
		return refuse(Invalid, message.New("state.lease_negative"))
	}
	spec := t.view().Spec(e)
	slots := append([]Slot{{Node: c.Node, GPUs: c.GPUs}}, c.Others...)
	if want := max(1, spec.Device.Nodes); len(slots) != want {
		return refuse(Conflict, message.New("state.wrong_node_count", "experiment", e.ID, "want", want, "given", len(slots)))
	}
	if c.Share > 0 && (!t.meta.Scheduling.Packing || e.WholeGPU || len(slots) > 1 || len(c.GPUs) != 1) {
		return refuse(Conflict, message.New("state.cannot_share", "experiment", e.ID))
	}
	if c.Backfill == BackfillStoppable && !t.view().Stoppable(e, spec) {
		return refuse(Conflict, message.New("state.not_preemptible", "experiment", e.ID))
	}
	if c.Borrowed && (!t.meta.Scheduling.TimeSlicing || !t.view().Resumable(e).OK()) {
		return refuse(Conflict, message.New("state.not_pausable", "experiment", e.ID))
	}
	if spec.DefersFiles() {
		return refuse(Conflict, message.New("files.choice_incomplete", "experiment", e.ID))
	}
	why := message.Message{}
	spec.parents(func(id uint64, satisfied func(Status) bool) {
		if parent := t.experiment(id); why.IsZero() && !satisfied(parent.Outcome()) {
			why = message.New("state.parent_not_completed", "experiment", id, "status", message.Word(parent.Status))
		}
	})
	if !why.IsZero() {
		return refuse(Conflict, why)
	}
	if why = t.anyTaken(slots, c.Share); !why.IsZero() {
		return refuse(Conflict, why)
	}
	if why = t.lacksResources(slots, spec.Resources()); !why.IsZero() {
		return refuse(Conflict, why)
	}
	if why = t.view().Denied(e.User, spec); !why.IsZero() && t.meta.version() >= Version18 {
		return refuse(Conflict, why)
	}
	if why = t.assignCopies(e, c.Node); !why.IsZero() {
		return refuse(Conflict, why)
	}
	for _, s := range slots {
		if in := t.view().MissingInput(t.view().Spec(e), s.Node); in != nil {
			return refuse(Conflict, message.New("state.input_missing", "input", in.Name(), "node", t.nameOf(s.Node)))
		}
	}
	if why = t.choose(e, c.Point); !why.IsZero() {
		return refuse(Invalid, why)
	}
	a := &Attempt{
		Token: Token{RecoveryEpoch: t.meta.Epoch, Index: t.index}, Experiment: e.ID, Number: t.view().nextNumber(e),
		Node: c.Node, GPUs: c.GPUs, State: AttemptAssigned, AssignedAt: t.now, Lease: c.Lease, RunAs: t.runAs(e.User),
		Backfill: c.Backfill, Share: c.Share, Borrowed: c.Borrowed, Overtook: c.Overtook,
	}
	if len(slots) > 1 {
		for _, s := range slots {
			a.Gang = append(a.Gang, Part{Slot: s})
		}
	}
	t.openAttempt(e, a)
	t.putExperiment(e)
	r := ok()
	r.Token = a.Token
	return r
}

// openAttempt makes an attempt the experiment's current one, with the GPUs it holds.
func (t *tx) openAttempt(e *Experiment, a *Attempt) {
	a.Previous = e.Token
	t.fixTerms(e, a)
	e.begins(t.meta.version())
	t.putAttempt(a)
	for _, p := range a.Parts() {
		for _, uuid := range p.GPUs {
			t.setHolders(uuid, append(t.holds.get(uuid).tokens(), a.Token))
		}
	}
	e.Status, e.Token, e.Attempts = Running, a.Token, a.Number
	e.NotBefore, e.Message, e.Class, e.ExitCode = time.Time{}, message.Message{}, "", nil
}

// anyTaken says why not all slots can be given together, "" if they can.
func (t *tx) anyTaken(slots []Slot, share uint64) message.Message {
	given := map[string]bool{} // nodes and GPUs
	for _, s := range slots {
		if given[s.Node] {
			return message.New("state.node_named_twice", "node", s.Node)
		}
		given[s.Node] = true
		if why := t.slotTaken(s, share, false); !why.IsZero() {
			return why
		}
		for _, uuid := range s.GPUs {
			if given[uuid] {
				return message.New("state.gpu_named_twice", "gpu", uuid)
			}
			given[uuid] = true
		}
	}
	return message.Message{}
}

// slotTaken says why the node cannot give the slot, "" if it can. A draining one gives only what runs there already.
func (t *tx) slotTaken(s Slot, share uint64, runs bool) message.Message {
	n := t.view().Node(s.Node)
	switch {
	case n == nil || n.Removed:
		return message.New("state.named_node_not_member", "node", s.Node)
	case n.NoExec:
		return message.New("state.node_runs_nothing", "node", n.Name)
	case n.Draining && !runs:
		return message.New("state.node_draining", "node", n.Name)
	}
	if len(s.GPUs) == 0 {
		used := 0
		for a := range t.view().Open(n.ID) {
			if len(a.On(n.ID).GPUs) == 0 {
				used++
			}
		}
		if used >= n.CPUSlots {
			return message.New("state.cpu_slots_in_use", "slots", n.CPUSlots, "node", n.Name)
		}
	}
	seen := map[string]bool{}
	for _, uuid := range s.GPUs {
		if seen[uuid] || n.gpu(uuid) == nil {
			return message.New("state.gpu_not_free", "node", n.Name, "gpu", uuid)
		}
		seen[uuid] = true
		if h := t.view().Holder(uuid); h != nil && !t.view().hasRoom(n.gpu(uuid), share) {
			return message.New("state.gpu_held", "gpu", uuid, "experiment", h.Experiment)
		}
	}
	return message.Message{}
}

// gpu gives one of the node's GPUs, nil if it has none such.
func (n *Node) gpu(uuid string) *GPU {
	for i := range n.GPUs {
		if n.GPUs[i].UUID == uuid {
			return &n.GPUs[i]
		}
	}
	return nil
}
