package faults

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/lab"
	"github.com/deveronica/cvlab/cmd/internal/workload"
)

// bed is the cluster of one scenario, with the parts that drive, break and check it. Its methods are
// steps of scenarios.
type bed struct {
	*lab.Trial
	l       *lab.Cluster
	clients *workload.Clients
	jobs    *workload.Jobs
	nodes   *nodeFaults
	checker *checker

	id   string // of the scenario
	rnd  *rand.Rand
	line func(format string, args ...any)
	// slack is the factor by which time limits may be exceeded; 1 allows no excess.
	slack time.Duration
	// end is when a long form stops. It is zero in the short form.
	end time.Time
	// untimed disables within: tests check what happens, not how fast.
	untimed bool
	got     outcome // of the faults so far
}

func (p runner) newBed(l *lab.Cluster, id string, rnd *rand.Rand) *bed {
	slack := time.Duration(3)
	if p.strict {
		slack = 1
	}
	clients := workload.NewClients(l, id, rnd)
	jobs := workload.NewJobs(clients, p.h.Self)
	return &bed{
		Trial: l.Trial, l: l, clients: clients, jobs: jobs, nodes: &nodeFaults{l},
		checker: &checker{l: l, clients: clients, jobs: jobs, id: id, line: p.h.Logf, slack: slack},
		id:      id, rnd: rnd, line: p.h.Logf, slack: slack, end: p.end, untimed: p.untimed,
	}
}

// more says whether a fault is to be done once more: n times, or until the time of a long form is over.
func (b *bed) more(done, n int) bool {
	return done < n && (done == 0 || b.end.IsZero() || time.Now().Before(b.end))
}

// within judges a figure by what is promised.
func (b *bed) within(d, limit time.Duration, what string) {
	if !b.untimed {
		b.Must(atMost(d, limit*b.slack, what))
	}
}

// atMost judges a figure.
func atMost(d, limit time.Duration, what string) error {
	if d > limit {
		return fmt.Errorf("%s was %v; the limit is %v", what, d.Round(time.Millisecond), limit)
	}
	return nil
}

// Bounds of what is waited for.
const (
	healLimit = 30 * time.Second // until all is well after a fault: G8
	steadyFor = 3 * time.Second  // in which neither leader nor term may change
)
