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
	// A job holds its GPUs without making progress for saveTime to write a checkpoint, and for
	// loadTime to continue after a pause.
	saveTime = time.Minute
	loadTime = time.Minute
)

// attempt is what only the worker and the job know about an open attempt.
type attempt struct {
	*fsm.Attempt
	job int
	// The attempt starts at began, and makes progress from working to end.
	began, working, end time.Duration
	// saving is when it starts to write the checkpoint of a pause, or never.
	saving      time.Duration
	checkpoints uint64
	// report is when the next progress report is due, and reported whether there has been one.
	report   time.Duration
	reported bool
	class    fsm.Class
}

// next returns the time of the attempt's next event.
func (a *attempt) next() time.Duration {
	at := a.end
	if a.saving != never {
		at = min(at, a.saving+saveTime)
	}
	if !a.reported {
		at = min(at, a.report)
	}
	return at
}

// left returns the job's remaining work.
func (a *attempt) left(now time.Duration) time.Duration {
	return a.end - max(a.working, min(now, a.saving))
}

func (c *cluster) attempt(token fsm.Token) *attempt {
	return c.active[slices.IndexFunc(c.active, func(a *attempt) bool { return a.Token == token })]
}

func (c *cluster) start(assigned *fsm.Attempt) {
	a := &attempt{Attempt: assigned, job: c.jobs[assigned.Experiment], began: c.now, working: c.now, saving: never, report: never, class: fsm.ClassCompleted}
	v := c.state.View()
	var resumed *fsm.Resumed
	if saved := v.Checkpoints(a.Experiment); len(saved) == 0 {
		c.outcome.Starts[a.job] = c.now
	} else {
		resumed = &fsm.Resumed{Token: saved[0].Token, Seq: saved[0].Seq}
	}
	if resumed != nil && v.Attempt(resumed.Token).Class == fsm.ClassPaused {
		a.working += loadTime
		c.lose(a, loadTime)
	}
	a.end = a.working + c.left[a.job]
	if c.Progress || c.trace[a.job].Progress {
		a.report = c.now + reportAfter
	}
	for rank, p := range a.Parts() {
		start := &fsm.Start{Token: a.Token, Node: p.Node, BootID: "boot", Resumed: resumed}
		if rank == 0 && len(a.Gang) > 0 {
			start.Port = 29500
		}
		c.do(p.Node, start)
	}
	c.active = append(c.active, a)
}

// lose charges the GPU time for which an attempt makes no progress.
func (c *cluster) lose(a *attempt, d time.Duration) {
	c.outcome.Lost += d.Seconds() * float64(c.trace[a.job].GPUs)
}

func (c *cluster) publish(a *attempt) {
	a.checkpoints++
	c.do(a.Node, &fsm.Publish{Token: a.Token, Node: a.Node, Seq: a.checkpoints, Path: "last.pt", Files: 1, Size: 1, Digest: fmt.Sprintf("%064d", 0)})
}

// preempt makes an attempt save a checkpoint and exit, unless it finishes first.
func (c *cluster) preempt(a *attempt) {
	if a.end > c.now+saveTime {
		c.left[a.job] = a.left(c.now)
		a.end = c.now + saveTime
		a.class = fsm.ClassPreempted
		a.report, a.saving = never, never
		c.lose(a, saveTime)
		c.publish(a)
	}
}

// requestPause schedules an attempt's next checkpoint, unless the attempt finishes first.
func (c *cluster) requestPause(a *attempt) {
	at := max(c.now, a.working)
	if c.CheckpointEvery > 0 {
		at += c.CheckpointEvery - (at-a.working)%c.CheckpointEvery
	}
	if a.saving == never && at+saveTime < a.end {
		a.saving = at
	}
}

// withdrawPause cancels an attempt's checkpoint, unless it is being written already.
func (c *cluster) withdrawPause(a *attempt) {
	if a.saving > c.now {
		a.saving = never
	}
}

// saved publishes the checkpoint of a pause, and ends the attempt if the pause is still wanted.
func (c *cluster) saved(a *attempt) {
	a.end += saveTime
	a.saving = never
	c.lose(a, saveTime)
	c.publish(a)
	for _, p := range a.Parts() {
		if c.try(p.Node, &fsm.ConfirmPause{Token: a.Token, Node: p.Node}).Refused() {
			if c.CheckpointEvery > 0 && c.state.View().Attempt(a.Token).Pause != nil {
				c.requestPause(a) // the next periodic checkpoint may still be used
			}
			return
		}
	}
	c.left[a.job] = a.left(c.now)
	a.end = c.now
	a.class = fsm.ClassPaused
	c.outcome.Pauses++
}

// advance applies an attempt's checkpoint and finish if they are due, and reports whether the
// attempt has finished.
func (c *cluster) advance(a *attempt) bool {
	if a.saving <= c.now-saveTime {
		c.saved(a)
	}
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
		if a.report > c.now || (a.reported && !waiting) {
			continue
		}
		i := slices.IndexFunc(commands, func(m *fsm.Measure) bool { return m.Node == a.Node })
		if i < 0 {
			i = len(commands)
			commands = append(commands, &fsm.Measure{Node: a.Node})
		}
		done := 1 - float64(a.left(c.now))/float64(c.trace[a.job].Run)
		commands[i].Runs = append(commands[i].Runs, fsm.Measured{Token: a.Token, Results: fsm.Results{Fraction: done}})
		if !a.reported && a.Number > 1 { // its progress shows that it did not start over
			c.do(a.Node, &fsm.ReportResume{Token: a.Token, Node: a.Node, Verdict: fsm.VerdictResumed})
		}
		a.report = c.now + reportEvery
		a.reported = true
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
