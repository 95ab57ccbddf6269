package sched

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// Kept says for whom a GPU is withheld from ordinary work.
type Kept struct {
	// One of Experiment and Reservation is set. User is "" for maintenance.
	Experiment, Reservation uint64
	User                    string
	// From is when a reservation begins. Until is when it ends, or when the experiment is expected to start; zero if that is not known.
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

// KeptGPUs gives, by UUID, the GPUs that an experiment of unknown length at the end of the queue would not get, also those that are still held.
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

// Span is the time of one experiment on a GPU.
type Span struct {
	Experiment uint64
	User       string
	// Running says that it holds the GPU now; else it is expected to.
	Running bool
	// To is zero when nobody knows how long it runs; else Basis says how it is known.
	From, To time.Time
	Basis    fsm.Basis
}

// timelineDepth is how many experiments a GPU's time line has after those that run.
const timelineDepth = 4

// Timeline gives, by UUID, what runs on each GPU and what is expected there next. Reservations are in the state.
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
