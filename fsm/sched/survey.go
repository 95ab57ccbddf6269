package sched

import (
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// A card is idle below these figures: a desktop or a driver takes a little of both.
const (
	idleUse    = 10 // per cent of use
	idleMemory = 10 // per cent of memory
)

// tier ranks cards that may be given out; a smaller one goes first.
type tier int

const (
	tierIdle    tier = iota
	tierInUse        // busy, but with no process that is known: often what an attempt that just ended leaves for a second
	tierPacked       // other experiments have shares of it
	tierForeign      // somebody works on it without the queue
)

// card is one GPU with everything that matters to placing.
type card struct {
	*fsm.GPU
	on            *machine
	state         string
	tier          tier
	free, total   uint64 // bytes
	shared        bool   // its memory is the machine's
	exclusive     bool   // as GPUHealth.Exclusive
	foreign       bool   // this and the next two fields are as in GPUHealth
	foreignUser   string
	foreignMemory uint64
	outside       *OutsideUse // nil unless the lab avoids such GPUs
	astray        uint64      // as GPUHealth.Astray
	runs          []*run      // that hold it, also those of this plan
	claims        []*claim
}

// rank is its tier with the runs that it has now.
func (c *card) rank() tier {
	if len(c.runs) > 0 {
		return tierPacked
	}
	return c.tier
}

// plain says that nothing runs on it and that it is kept for nobody.
func (c *card) plain() bool { return len(c.runs)+len(c.claims)+len(c.on.reservations) == 0 }

// instance says whether it is a part of a card in MIG mode.
func (c *card) instance() bool { return strings.HasPrefix(c.UUID, "MIG-") }

// machine is one member with its cards in the order of their indexes.
type machine struct {
	*fsm.Node
	place int             // in the order of names
	out   message.Message // why it takes nothing now, zero when it does
	// silent says how long it was not heard, zero while it is heard often enough, or may be.
	silent   message.Message
	begins   map[fsm.Token]time.Duration // as Health.Begins
	cpu      float64
	reported []GPUHealth
	// diskAdvice is Health.DiskAdvice.
	diskAdvice message.Message
	// full says that its cards and runs are not loaded; see survey.load.
	full     bool
	cards    []*card
	nextCard int // see card
	onCPU    []*run
	// Each of slotClaims keeps one of its CPU slots, each of reservations all that it has.
	slotClaims, reservations []*claim
	// reserving lists its runs that have reserved cores or memory.
	reserving      []*run
	resourceClaims []resourceClaim
	// changes counts what was taken or claimed of it, so that an older match can be told from a current one.
	changes int
	// room counts its cards that are free or shared.
	room int
	// avoidOutside is the lab's setting.
	avoidOutside bool
	// hasInstances says that some of its cards are parts of one in MIG mode.
	hasInstances bool
	// tries is set while it runs something by which it is to show that it is well again.
	tries bool
	// online is set if it is heard often enough.
	online bool
	inputs InputStatus
	// incoming lists the copies that it is receiving.
	incoming []*treeCopy
}

func (m *machine) freeSlots() int { return max(0, m.CPUSlots-len(m.onCPU)) }

// card gives the card with a UUID, nil if it is gone.
func (m *machine) card(uuid string) *card {
	for i := range m.cards {
		// Neighbours are mostly taken one after the other, so the search begins behind the last one found.
		if at := (m.nextCard + i) % len(m.cards); m.cards[at].UUID == uuid {
			m.nextCard = at + 1
			return m.cards[at]
		}
	}
	return nil
}

// hosts says whether a run has any of its slots.
func (m *machine) hosts(r *run) bool {
	return slices.Contains(m.onCPU, r) || slices.ContainsFunc(m.cards, func(c *card) bool { return slices.Contains(c.runs, r) })
}

// survey is the cluster as one plan sees it.
type survey struct {
	view   fsm.View
	limits Limits
	clock
	machines []*machine // by name, then ID
	byID     map[string]*machine
	cards    int
	runs     []*run
	gangs    map[*fsm.Attempt]*run
	// notLoaded counts the GPUs of full machines by workload; nil while the lab has no limits.
	notLoaded map[fsm.Workload]*holding
	spareRuns []run // one allocation for many
	hasGPU    bool  // see View.HasGPUs
	packing   bool
	// outsiders has the Unix accounts of the users who have a GPU to themselves outside the queue.
	outsiders map[string]string
	// packed says that some run has a share of a card.
	packed    bool
	promise   *fsm.Promise
	overdueAt time.Time
	// ended holds the experiments that have completed in a look-ahead, and is nil outside one.
	ended map[uint64]bool

	// These share the clock, and do not refer back to the survey.
	timer    runTimer
	pauses   pauseModel
	copies   copyTracker
	failures failureHistory

	prepared bool // as in Input
}

// newSurvey loads all machines.
func newSurvey(in Input) *survey { return surveyOf(in, false) }

func surveyOf(in Input, skipFull bool) *survey {
	v := in.View
	s := &survey{
		view: v, clock: clock{now: in.Now}, limits: in.Limits.orDefault(), byID: make(map[string]*machine, len(in.Health)), hasGPU: v.HasGPUs(), packing: v.Scheduling().Packing,
		promise: v.Promise(), overdueAt: v.OverdueAt(), gangs: map[*fsm.Attempt]*run{}, prepared: in.prepared,
	}
	if t := v.Time(); t.After(s.now) {
		s.now = t
	}
	s.began = s.now
	s.timer = runTimer{view: v, clock: &s.clock, forecasts: v.Forecaster()}
	settings := v.Scheduling()
	if settings.TimeSlicing {
		s.pauses = pauseModel{
			view: v, clock: &s.clock, timer: &s.timer,
			slice: time.Duration(settings.MinSlice), ranker: v.Ranker(), vacancies: map[uint64]vacancy{},
		}
	}
	for n := range v.Nodes() {
		h, heard := in.Health[n.ID]
		m := &machine{Node: n, out: s.outOfService(n, h, heard), begins: h.Begins, cpu: h.CPU, reported: h.GPUs, inputs: h.Inputs, diskAdvice: h.DiskAdvice}
		m.avoidOutside = settings.AvoidOutside
		m.online = heard && h.Heard <= s.limits.MaxHeard
		switch {
		case heard && h.Heard > s.limits.MaxHeard:
			m.silent = heardAgo(h)
		case h.Unreached:
			m.silent = message.New("plan.node_unreached")
		case !heard && in.Leading > s.limits.MaxHeard:
			m.silent = message.New("plan.node_not_heard_by_leader")
		}
		s.machines, s.byID[n.ID], s.cards = append(s.machines, m), m, s.cards+len(m.GPUs)
	}
	for range v.Limits() {
		s.notLoaded = map[fsm.Workload]*holding{}
		break
	}
	s.loadAll(skipFull)
	slices.SortFunc(s.machines, func(a, b *machine) int {
		if a.Name != b.Name {
			return strings.Compare(a.Name, b.Name)
		}
		return strings.Compare(a.ID, b.ID)
	})
	for i, m := range s.machines {
		m.place = i
	}
	s.outsiders = s.findOutsiders()
	s.copies = copyTracker{view: v, clock: &s.clock, byID: s.byID}
	s.copies.load()
	s.failures = failureHistory{view: v, clock: &s.clock, machines: s.machines, faults: Faults(v, s.now), mismatches: mismatchesOf(v, s.now)}
	for _, f := range s.failures.faults {
		m := s.byID[f.Node.ID]
		m.tries = m.tries || f.tried(v)
	}
	return s
}

// outOfService says why a machine takes nothing, if it does not.
func (s *survey) outOfService(n *fsm.Node, h Health, heard bool) message.Message {
	switch {
	case n.NoExec && !h.Unable.IsZero():
		return h.Unable
	case n.NoExec:
		return message.New("plan.node_no_exec")
	case n.Draining:
		return message.New("plan.node_draining")
	case !heard:
		return message.New("plan.node_not_heard")
	case h.Heard > s.limits.MaxHeard:
		return heardAgo(h)
	case h.Unreached:
		return message.New("plan.node_unreached")
	case h.DiskShort:
		return withAdvice(message.New("plan.node_disk_short"), h.DiskAdvice)
	}
	return message.Message{}
}

// withAdvice adds a machine's own advice, if it has any, to a reason.
func withAdvice(why, advice message.Message) message.Message {
	if advice.IsZero() {
		return why
	}
	return message.All([]message.Message{why, advice})
}

func heardAgo(h Health) message.Message {
	return message.New("plan.node_last_heard", "ago", coarse(h.Heard))
}
