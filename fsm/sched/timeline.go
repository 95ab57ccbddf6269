package sched

import (
	"math/bits"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/forecast"
)

// Kept describes for whom a GPU is reserved and therefore withheld from ordinary work.
type Kept struct {
	// One of Experiment and Reservation is set. User is "" for maintenance.
	Experiment, Reservation uint64
	User                    string
	// From is when a reservation starts. Until is when it ends, or when the experiment is expected
	// to start; it is zero if unknown.
	From, Until time.Time
}

func (s *survey) keptBy(c *claim) *Kept {
	if r := c.reservation; r != nil {
		return &Kept{Reservation: r.ID, User: r.For, From: r.From, Until: r.To}
	}
	k := &Kept{Experiment: c.experiment.ID, User: c.experiment.User}
	if c.known {
		k.Until = s.began.Add(c.start)
	}
	return k
}

// Imminent is how long before its start a reservation is shown on its GPUs.
const Imminent = 2 * time.Hour

// KeptGPUs returns, by UUID, the GPUs that are reserved for a pending experiment or an imminent
// reservation, including those that are still held.
func KeptGPUs(in Input) map[string]Kept {
	p := newSurvey(in).newPass()
	p.walk(in.View.Queue())
	kept := map[string]Kept{}
	for _, m := range p.machines {
		for _, c := range m.cards {
			var first *claim
			for _, o := range slices.Concat(m.reservations, c.claims) {
				if (o.reservation == nil || o.start <= Imminent) && (first == nil || o.start < first.start) {
					first = o
				}
			}
			if first != nil {
				kept[c.UUID] = *p.keptBy(first)
			}
		}
	}
	return kept
}

// Span is the period that one experiment spends on a GPU.
type Span struct {
	Experiment uint64
	User       string
	// Running is set if the experiment holds the GPU now. Otherwise it is expected to.
	Running bool
	// To is zero if the run time is unknown. Otherwise Basis specifies the source of the forecast.
	From, To time.Time
	Basis    forecast.Basis
	// End is when the experiment finishes, which is after To if it is stopped in between.
	End Estimate
	// Paused is set if a paused experiment continues here, and Pauses if the span ends with a
	// pause.
	Paused, Pauses bool
}

// timelineDepth is the number of experiments on a GPU's timeline after the running ones.
const timelineDepth = 4

// timeline records which runs use each GPU during a look-ahead.
type timeline struct {
	on      map[*card][]*run
	planned map[*card]int
}

func (t *timeline) note(p *pass) {
	for _, m := range p.machines {
		for _, c := range m.cards {
			for _, r := range c.runs {
				if t.planned[c] < timelineDepth && !slices.Contains(t.on[c], r) {
					t.on[c] = append(t.on[c], r)
					if r.attempt == nil {
						t.planned[c]++
					}
				}
			}
		}
	}
}

// spans returns the timeline by UUID. end returns the estimated end of an experiment.
func (t *timeline) spans(es *estimator, end func(*run) Estimate) map[string][]Span {
	lines := map[string][]Span{}
	for c, runs := range t.on { // any order: each GPU has its own entry
		for _, r := range runs {
			span := Span{Experiment: r.experiment, User: r.batch.User, Running: r.attempt != nil, From: es.now.Add(r.start), End: end(r)}
			if r.leaves < never {
				if left := es.runTime(r, forecast.Forecast{}); !left.offline {
					span.To = es.now.Add(r.leaves)
					span.Basis = left.Basis
				}
			}
			if r.stopping && r.leaves < r.finishes {
				span.Basis = r.basis
			}
			span.Paused = r.queued != nil && r.queued.IsPaused()
			span.Pauses = r.stopping && r.request.waiter != 0 && r.leaves < r.finishes
			lines[c.UUID] = append(lines[c.UUID], span)
		}
	}
	return lines
}

// Availability is the time from which a machine has a number of GPUs that no running or pending
// experiment needs. At is zero if it has them now.
type Availability struct {
	GPUs int
	At   time.Time
}

// noteFree appends the GPUs that a pass leaves for a new run of unknown length, if they suffice for
// a larger one than before. Runs usually ask for a power of two. at is as in Availability.
func (p *pass) noteFree(free []Availability, at time.Time) []Availability {
	if p.placer.freeCards == 0 {
		return free
	}
	// Without a command, the spec would fit only machines that have cvlab-kit.
	b := &fsm.Batch{Spec: fsm.Spec{Shell: "true", Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 1}}}
	n := p.demand.needOf(p.demand.batchOf(b), &fsm.Queued{Experiment: &fsm.Experiment{}, Submission: b})
	most, before := 0, 0
	for _, m := range p.machines {
		if v := p.judge(n, m); v.fits() {
			most = max(most, len(v.give))
		}
	}
	if len(free) > 0 {
		before = free[len(free)-1].GPUs
	}
	if bits.Len(uint(most)) <= bits.Len(uint(before)) {
		return free
	}
	if len(free) > 0 && free[len(free)-1].At.Equal(at) {
		free = free[:len(free)-1]
	}
	return append(free, Availability{GPUs: most, At: at})
}
