package fsm

import (
	"cmp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// QueueOrder specifies the order of experiments within one priority.
type QueueOrder string

// Values of QueueOrder.
const (
	OrderFair      QueueOrder = "fair"      // by usage, and by wait relative to run time
	OrderShortest  QueueOrder = "shortest"  // by wait relative to run time only
	OrderSubmitted QueueOrder = "submitted" // first come, first served
)

// QueueOrders returns all queue orders.
func QueueOrders() []QueueOrder { return []QueueOrder{OrderFair, OrderShortest, OrderSubmitted} }

// Scheduling holds a lab's queue settings.
type Scheduling struct {
	Order QueueOrder `json:"order,omitempty"`
	// Packing lets small experiments share a GPU.
	Packing bool `json:"packing,omitempty"`
	// TimeSlicing lets the planner pause resumable experiments that have run for MinSlice.
	TimeSlicing bool     `json:"time_slicing,omitempty"`
	MinSlice    Duration `json:"min_slice,omitempty"`
	// AvoidOutside keeps runs off GPUs on which someone else has recently computed outside the
	// queue. OutsideDecided is false in an upgraded cluster until an administrator has set it.
	AvoidOutside   bool `json:"avoid_outside,omitempty"`
	OutsideDecided bool `json:"outside_decided,omitempty"`
}

// schedulingState is the part of meta that the planner needs.
type schedulingState struct {
	Scheduling Scheduling `json:"scheduling,omitzero"`
	// Protected is the number of experiments submitted before Version7. Their owners did
	// not know about preemption, so they are never preempted.
	Protected uint64 `json:"protected,omitempty"`
	// Unsliced is the number of experiments submitted before Version17. They are never paused.
	Unsliced uint64 `json:"unsliced,omitempty"`
	// PreemptedAt is when a preempted or paused attempt last ended.
	PreemptedAt time.Time `json:"preempted_at,omitzero"`
	Promise     *Promise  `json:"promise,omitempty"`
	// OverdueAt is when an experiment last got a promise because it had waited longest.
	OverdueAt time.Time `json:"overdue_at,omitzero"`
	// Reservations is the number of reservations ever created.
	Reservations uint64 `json:"reservations,omitempty"`
}

// Scheduling returns the effective settings.
func (v View) Scheduling() Scheduling {
	if v.Version() < Version7 {
		return Scheduling{Order: OrderSubmitted, MinSlice: Duration(DefaultMinSlice)}
	}
	s := v.meta.Scheduling
	s.Order = cmp.Or(s.Order, OrderFair)
	s.MinSlice = cmp.Or(s.MinSlice, Duration(DefaultMinSlice))
	return s
}

// SetScheduling changes the given settings and leaves the others unchanged.
type SetScheduling struct {
	Order   QueueOrder `json:"order,omitempty"`
	Packing *bool      `json:"packing,omitempty"`
	// The remaining fields are as in Scheduling.
	TimeSlicing  *bool     `json:"time_slicing,omitempty" since:"17"`
	MinSlice     *Duration `json:"min_slice,omitempty" since:"17"`
	AvoidOutside *bool     `json:"avoid_outside,omitempty" since:"18"`
}

// Kind implements Command.
func (*SetScheduling) Kind() string { return "scheduling" }

func (c *SetScheduling) apply(t *tx) Result {
	s := &t.meta.Scheduling
	if c.Order != "" {
		if !slices.Contains(QueueOrders(), c.Order) {
			return refuse(Invalid, message.New("state.queue_order_unknown", "order", message.Clip(string(c.Order), 50)))
		}
		if s.Order == OrderSubmitted && c.Order != OrderSubmitted {
			t.keepMoves()
		}
		s.Order = c.Order
	}
	if c.Packing != nil {
		s.Packing = *c.Packing
	}
	if c.MinSlice != nil {
		if d := time.Duration(*c.MinSlice); d < ShortestSlice || d > LongestSlice {
			return refuse(Invalid, message.New("state.min_slice_out_of_range"))
		}
		s.MinSlice = *c.MinSlice
	}
	if c.AvoidOutside != nil {
		s.AvoidOutside = *c.AvoidOutside
		s.OutsideDecided = true
	}
	if c.TimeSlicing != nil {
		s.TimeSlicing = *c.TimeSlicing
		t.reviewPauses()
	}
	return ok()
}

// beginScheduling imports usage and run times from the attempts of older versions, and preserves
// manual moves.
func (t *tx) beginScheduling() {
	t.meta.Protected = t.meta.Experiments
	for _, a := range t.attempts.all() {
		if !a.Open() {
			t.learn(a)
		}
	}
	t.keepMoves()
}

// learn records the usage and run time of an attempt that has ended.
func (t *tx) learn(a *Attempt) {
	if e := t.view().Experiment(a.Experiment); !a.StartedAt.IsZero() && !e.imported(a) {
		t.charge(e, a)
		t.addSample(e, a)
	}
}

// redateScheduling applies a SetClock to the scheduling state. Reservations keep the times that
// users chose.
func (t *tx) redateScheduling(r redating, old tables) {
	t.meta.Promise = nil
	r.move(&t.meta.PreemptedAt, &t.meta.OverdueAt)
	for _, x := range old.shares.all() {
		row := *x
		r.move(&row.At)
		t.put(&row)
	}
}

// describe lists the changed settings for the audit log.
func (c *SetScheduling) describe(now Scheduling) message.Message {
	order := message.New("state.audit_scheduling", "order", string(now.Order))
	if now.Packing {
		order = message.New("state.audit_scheduling_packing", "order", string(now.Order))
	}
	slicing := message.New("state.audit_slicing_off", "slice", time.Duration(now.MinSlice))
	if now.TimeSlicing {
		slicing = message.New("state.audit_slicing_on", "slice", time.Duration(now.MinSlice))
	}
	outside := message.New("outside.audit_off")
	if now.AvoidOutside {
		outside = message.New("outside.audit_on")
	}
	var changed []message.Message
	if c.TimeSlicing != nil || c.MinSlice != nil {
		changed = append(changed, slicing)
	}
	if c.AvoidOutside != nil {
		changed = append(changed, outside)
	}
	if c.Order != "" || c.Packing != nil || len(changed) == 0 {
		changed = slices.Insert(changed, 0, order)
	}
	if len(changed) == 1 {
		return changed[0]
	}
	return message.All(changed)
}

func (t *tx) describeScheduling(c Command, r Result) message.Message {
	switch c := c.(type) {
	case *SetScheduling:
		return c.describe(t.view().Scheduling())
	case *ForgetResume:
		return message.New("state.audit_forget_resume", "experiment", c.Experiment)
	case *Reserve:
		return message.New("state.audit_reserve", "reservation", t.view().Reservation(r.Reservation).Name())
	case *Unreserve:
		return message.New("state.audit_unreserve", "reservation", c.ID)
	}
	return t.describeAuthored(c, r)
}
