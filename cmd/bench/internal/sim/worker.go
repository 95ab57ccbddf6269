package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

const (
	// An attempt first reports its progress after reportAfter, and then every reportEvery.
	reportAfter = 2 * time.Minute
	reportEvery = 30 * time.Second
	// saveTime is how long a job holds its GPUs, without making progress, to write a checkpoint.
	saveTime = time.Minute
)

// attempt is what only the worker and the job know about an open attempt.
type attempt struct {
	*fsm.Attempt
	job        int
	began, end time.Duration
	// report is when the next progress report is due, and reported whether there has been one.
	report   time.Duration
	reported bool
	class    fsm.Class
}

// next returns the time of the attempt's next event.
func (a *attempt) next() time.Duration {
	if a.reported {
		return a.end
	}
	return min(a.end, a.report)
}

func (c *cluster) attempt(token fsm.Token) *attempt {
	return c.active[slices.IndexFunc(c.active, func(a *attempt) bool { return a.Token == token })]
}

func (c *cluster) start(assigned *fsm.Attempt) {
	a := &attempt{Attempt: assigned, job: c.jobs[assigned.Experiment], began: c.now, report: never, class: fsm.ClassCompleted}
	a.end = c.now + c.left[a.job]
	if a.Number == 1 {
		c.outcome.Starts[a.job] = c.now
	}
	if c.Progress || c.trace[a.job].Progress {
		a.report = c.now + reportAfter
	}
	for rank, p := range a.Parts() {
		start := &fsm.Start{Token: a.Token, Node: p.Node, BootID: "boot"}
		if rank == 0 && len(a.Gang) > 0 {
			start.Port = 29500
		}
		if a.Number > 1 {
			start.Resumed = &fsm.Resumed{Token: a.Previous, Seq: 1}
		}
		c.do(p.Node, start)
	}
	c.active = append(c.active, a)
}

// preempt makes an attempt save a checkpoint and exit, unless it finishes first.
func (c *cluster) preempt(a *attempt) {
	if a.end > c.now+saveTime {
		c.left[a.job], a.end, a.report, a.class = a.end-c.now, c.now+saveTime, never, fsm.ClassPreempted
		c.outcome.Lost += saveTime.Seconds() * float64(c.trace[a.job].GPUs)
		c.do(a.Node, &fsm.Publish{Token: a.Token, Node: a.Node, Seq: 1, Path: "last.pt", Files: 1, Size: 1, Digest: fmt.Sprintf("%064d", 0)})
	}
}

// advance finishes an attempt if that is due, and reports whether it did.
func (c *cluster) advance(a *attempt) bool {
	if a.end > c.now {
		return false
	}
	for _, p := range a.Parts() {
		c.do(p.Node, &fsm.Finish{Token: a.Token, Node: p.Node, Class: a.class})
	}
	c.outcome.Ends[a.job] = c.now
	return true
}

// report sends the progress reports that are due, in one command per node as real workers do. The
// state keeps only an attempt's first and newest report, so the later ones are sent just before a
// plan reads them.
func (c *cluster) report() {
	waiting := c.waiting()
	var commands []*fsm.Measure
	for _, a := range c.active {
		if a.report > c.now || a.reported && !waiting {
			continue
		}
		i := slices.IndexFunc(commands, func(m *fsm.Measure) bool { return m.Node == a.Node })
		if i < 0 {
			i, commands = len(commands), append(commands, &fsm.Measure{Node: a.Node})
		}
		done := 1 - float64(a.end-c.now)/float64(c.trace[a.job].Run)
		commands[i].Runs = append(commands[i].Runs, fsm.Measured{Token: a.Token, Results: fsm.Results{Fraction: done}})
		a.report, a.reported = c.now+reportEvery, true
	}
	for _, m := range commands {
		c.do(m.Node, m)
	}
	// The queue ages by the state's time, which the periodic load reports of real nodes advance.
	if waiting && len(c.active) > 0 && c.state.View().Time().Before(epoch().Add(c.now)) {
		a := c.active[0]
		c.do(a.Node, &fsm.ReportLoad{Node: a.Node, Runs: []fsm.AttemptLoad{{Token: a.Token}}})
	}
}
