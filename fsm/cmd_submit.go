package fsm

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// MaxBatch is the greatest number of experiments of one submission.
const MaxBatch = 10_000

// Submit makes one experiment, or one per combination of the spec's axes, numbered without a gap.
type Submit struct {
	Spec Spec `json:"spec"`
	// Hold makes them held instead of pending.
	Hold bool `json:"hold,omitempty"`
}

// Kind implements Command.
func (*Submit) Kind() string { return "submit" }

func (c *Submit) apply(t *tx) Result {
	count, bad := c.count()
	if !bad.IsZero() {
		return refuse(Invalid, bad)
	}
	var missing uint64
	c.Spec.parents(func(id uint64, _ func(Status) bool) {
		if missing == 0 && t.view().Experiment(id) == nil {
			missing = id
		}
	})
	if missing != 0 {
		return refuse(NotFound, message.New("state.parent_not_found", "experiment", missing))
	}
	if over := t.view().OverLimit(t.by, &c.Spec, count); !over.IsZero() {
		return refuse(Conflict, over)
	}
	if r := t.checkOriginal(&c.Spec); r.Refused() {
		return r
	}
	if r := t.claimInputs(&c.Spec); r.Refused() {
		return r
	}
	return c.create(t, count)
}

// Submitted returns a view that contains only the experiments of a committed Submit, as they were
// created. It lets a node describe them before its own replica has applied the entry.
func (v View) Submitted(c *Submit, by string, at time.Time, r Result) View {
	t := &tx{tables: *newTables(), edit: new(edit), index: r.Index, by: by, now: at.UTC(), texts: texts{}}
	t.meta.Version = v.meta.Version
	t.meta.Time = toNano(at)
	t.meta.Experiments = r.Experiments[0] - 1
	c.create(t, len(r.Experiments))
	s := New()
	s.show(r.Index, t.tables)
	return s.View()
}

// create adds the batch and its experiments under the next free numbers.
func (c *Submit) create(t *tx, count int) Result {
	b := t.view().NextBatch(t.by, &c.Spec, count)
	t.texts.ofBatch(b)
	t.put(b)
	r := ok()
	r.Experiments = make([]uint64, 0, count)
	for i := range count {
		e := newExperiment(b, i, t.now)
		if c.Hold {
			e.Status = Held
			e.Message = message.New("state.held_at_submission")
		}
		t.inheritFromOriginal(e)
		t.nextRule(e)
		t.putExperiment(e)
		r.Experiments = append(r.Experiments, e.ID)
	}
	t.meta.Experiments += uint64(count)
	return r
}

// Measure gives how many bytes the command takes in the log, and the digest by which a repeat under its key is told from another request.
func (c *Submit) Measure() (size int, digest []byte) {
	body, err := json.Marshal(c)
	if err != nil {
		return 0, nil // Encode reports the error
	}
	if c.Spec.CodeBytes > 0 || c.Spec.Terminal != nil {
		return len(body), commandDigest(c)
	}
	return len(body), digestOf(c.Kind(), body)
}

func (c *Submit) count() (int, message.Message) {
	n := 1
	for _, a := range c.Spec.Axes {
		if len(a.Values) == 0 {
			return 0, message.New("state.axis_without_values", "key", a.Key)
		}
		if n *= len(a.Values); n > MaxBatch {
			return 0, message.New("state.sweep_too_large", "most", MaxBatch)
		}
	}
	if s := c.Spec.Search; s != nil {
		if n = s.Trials; !s.valid() || len(c.Spec.Axes) > 0 {
			return 0, message.New("search.invalid")
		}
	}
	if c.Spec.CPUs < 0 {
		return 0, message.New("state.cpus_negative")
	}
	switch d := c.Spec.Device; d.Kind {
	case DeviceCPU, DeviceAuto:
	case DeviceGPU:
		if d.Count < 1 {
			return 0, message.New("state.gpu_count_zero")
		}
	default:
		return 0, message.New("state.device_unknown", "device", d.Kind)
	}
	switch d := c.Spec.Device; {
	case d.Nodes < 0 || d.Nodes > MaxGang:
		return 0, message.New("state.node_count_invalid", "most", MaxGang, "given", d.Nodes)
	case d.Nodes > 1 && d.Node != "":
		return 0, message.New("state.gang_on_one_node", "nodes", d.Nodes, "node", d.Node)
	}
	return n, message.Message{}
}

// NextBatch is what a submission would become now.
func (v View) NextBatch(user string, s *Spec, count int) *Batch {
	b := &Batch{ID: v.meta.Experiments + 1, Count: count, User: user, Spec: *s, Program: s.Program(), ResumeKey: s.resumeKey()}
	b.Spec.Search = s.Search.seeded(b.ID)
	return b
}

func newExperiment(b *Batch, ordinal int, now time.Time) *Experiment {
	id := b.Member(ordinal)
	project := b.Spec.ProjectName()
	name := b.Spec.Name
	if name == "" {
		name = generatedName(project, id)
	}
	return &Experiment{
		ID: id, Batch: b.ID, Ordinal: ordinal,
		Name: name, Project: project, User: b.User,
		Status: Pending, Priority: b.Spec.Priority, CreatedAt: now,
	}
}

// view is the state as this entry has changed it so far: whoever walks it collects before he changes more.
func (t *tx) view() View { return View{tables: &t.tables} }

func (t *tx) putExperiment(e *Experiment) {
	t.holdIfOwnerRemoved(e)
	t.storeExperiment(e)
}

func (t *tx) storeExperiment(e *Experiment) {
	t.holdIfLostInBackup(e)
	e.ModifyIndex = t.index
	e.Message = t.stored(e.Message)
	e.dropTerms()
	t.noteQueued(e)
	t.keepForRetry(e)
	e.Halted = e.Halted && e.Status == Held
	if e.Status != Pending {
		e.Staging = nil
	}
	if e.Status != Running && e.Copies != nil && !e.Copies.Read {
		e.Copies = nil
	}
	if !e.Status.Ended() {
		e.PutBack = nil
	}
	if p := t.meta.Promise; p != nil && p.Experiment == e.ID && e.Status != Pending {
		t.meta.Promise = nil
	}
	t.changed = append(t.changed, e.ID)
	t.texts.ofExperiment(e)
	t.put(e)
}

// experiment gives a copy to change, nil if there is none.
func (t *tx) experiment(id uint64) *Experiment {
	e := t.view().Experiment(id)
	if e == nil {
		return nil
	}
	c := *e
	c.Tags = slices.Clone(e.Tags)
	return &c
}
