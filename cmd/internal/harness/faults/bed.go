package faults

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/cmd/internal/harness/workload"
)

// bed is the cluster of one scenario, with the parts that drive, break and check it. Its methods
// are steps of scenarios.
type bed struct {
	*lab.Trial
	l       *lab.Cluster
	clients *workload.Clients
	jobs    *workload.Jobs
	nodes   *nodeFaults
	checker *checker

	id   string // scenario ID
	rnd  *rand.Rand
	line func(format string, args ...any)
	// slack is the factor by which time limits may be exceeded; 1 allows no excess.
	slack time.Duration
	// end is when a long form stops. It is zero in the short form.
	end time.Time
	// untimed disables the checks in within, for tests that check behavior but not timing.
	untimed bool
	got     outcome // outcome of the faults so far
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

// more reports whether to inject a fault again. It allows n rounds, or fewer if the time of a long
// form runs out.
func (b *bed) more(done, n int) bool {
	return done < n && (done == 0 || b.end.IsZero() || time.Now().Before(b.end))
}

// within fails the trial if d exceeds the promised limit, scaled by slack.
func (b *bed) within(d, limit time.Duration, what string) {
	if !b.untimed {
		b.Must(atMost(d, limit*b.slack, what))
	}
}

// atMost returns an error if d exceeds limit.
func atMost(d, limit time.Duration, what string) error {
	if d > limit {
		return fmt.Errorf("%s was %v; the limit is %v", what, d.Round(time.Millisecond), limit)
	}
	return nil
}

// Time limits for waits.
const (
	healLimit = 30 * time.Second // to become healthy after a fault (G8)
	steadyFor = 3 * time.Second  // leader and term must not change for this long
)
