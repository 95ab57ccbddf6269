package sched

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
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

// KeptGPUs returns, by UUID, the GPUs that an experiment of unknown length at the end of the queue
// would not get, including those that are still held.
func KeptGPUs(in Input) map[string]Kept {
	p := newSurvey(in).newPass()
	p.walk(in.View.Queue())
	kept := map[string]Kept{}
	for _, m := range p.machines {
		for _, c := range m.cards {
			var first *claim
			for _, o := range slices.Concat(m.reservations, c.claims) {
				if (o.reservation == nil || o.forecastBy <= unknownClearance) && (first == nil || o.start < first.start) {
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
	Basis    fsm.Basis
}

// timelineDepth is the number of experiments on a GPU's timeline after the running ones.
const timelineDepth = 4

// Timeline returns, by UUID, the running and the expected experiments of each GPU. Reservations are
// read from the state instead.
func Timeline(in Input) map[string][]Span {
	s := newSurvey(in)
	on, planned := map[*card][]*run{}, map[*card]int{}
	queue := in.View.Queue()
	s.lookAhead(queue[:min(len(queue), 100+timelineDepth*s.cards)], whatIsKnown(expected), func(*pass) (more bool) {
		for _, m := range s.machines {
			for _, c := range m.cards {
				for _, r := range c.runs {
					if planned[c] < timelineDepth && !slices.Contains(on[c], r) {
						if on[c] = append(on[c], r); r.attempt == nil {
							planned[c]++
						}
					}
				}
				more = more || planned[c] < timelineDepth
			}
		}
		return more
	})
	lines := map[string][]Span{}
	for _, m := range s.machines {
		for _, c := range m.cards {
			for _, r := range on[c] {
				span := Span{Experiment: r.experiment, User: r.batch.User, Running: r.attempt != nil, From: s.began.Add(r.start), Basis: r.basis}
				if r.leaves < never {
					span.To = s.began.Add(r.leaves)
				}
				lines[c.UUID] = append(lines[c.UUID], span)
			}
		}
	}
	return lines
}
