package sim

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

// Options specifies cvlab's configuration and the information that jobs provide. The zero value is
// a new cluster whose jobs specify only their time limit.
type Options struct {
	Order   fsm.QueueOrder
	Planner sched.Limits
	// NoLimits omits the time limits. RoughLimits multiplies each by a random factor from 1 to 5,
	// so that it does not reveal the run time.
	NoLimits, RoughLimits bool
	// NoHistory assigns each job its own user and project, so that the planner learns nothing from
	// earlier jobs.
	NoHistory bool
	// Progress makes each job report its progress once, after reportAfter.
	Progress bool
	// Preemptible submits all jobs as preemptible. A preempted job holds its GPUs for another
	// checkpointTime and later resumes where it stopped.
	Preemptible bool
	// Estimated is called with the start estimate of "cvlab why" for each single run that has to
	// wait, right after its submission.
	Estimated func(job int, earliest, latest time.Duration)
}

const (
	reportAfter    = 5 * time.Minute
	checkpointTime = time.Minute
)

// cluster simulates the leader's loop and the workers. The planner sees only the state, which
// contains no run time until that run has finished.
type cluster struct {
	Options
	trace  Trace
	lab    Lab
	state  *fsm.State
	health map[string]sched.Health
	now    time.Duration
	jobs   []int           // indexed by experiment ID, from 1
	left   []time.Duration // per job: time left when its next attempt starts
	ends   []time.Duration
	active []*attempt
	random *rand.Rand
	err    error
}

type attempt struct {
	*fsm.Attempt
	job         int
	end, report time.Duration
	class       fsm.Class
}

// Cvlab returns the finish time of each job under cvlab.
func Cvlab(ctx context.Context, t Trace, lab Lab, o Options) ([]time.Duration, error) {
	c := &cluster{
		Options: o, trace: t, lab: lab, state: fsm.New(), health: map[string]sched.Health{}, random: rand.New(rand.NewPCG(1, 1)),
		jobs: []int{-1}, left: make([]time.Duration, len(t)), ends: make([]time.Duration, len(t)),
	}
	c.found()
	for coming := t.submissions(); len(coming)+len(c.active) > 0 && c.err == nil; c.err = cmp.Or(c.err, ctx.Err()) {
		c.now = never
		if len(coming) > 0 {
			c.now = t[coming[0][0]].Submit
		}
		for _, a := range c.active {
			c.now = min(c.now, a.end, a.report)
		}
		c.active = slices.DeleteFunc(c.active, c.advance)
		first := uint64(len(c.jobs))
		for ; len(coming) > 0 && t[coming[0][0]].Submit <= c.now; coming = coming[1:] {
			c.submit(coming[0])
		}
		c.plan()
		if c.Estimated != nil && uint64(len(c.jobs)) == first+1 && c.state.View().Experiment(first).Status == fsm.Pending {
			if e := sched.Why(c.input(), first).Estimate; e != nil && !e.Latest.IsZero() {
				c.Estimated(c.jobs[first], e.Earliest.Sub(epoch()), e.Latest.Sub(epoch()))
			}
		}
	}
	for e := range c.state.View().ByStatus(fsm.Pending) {
		return nil, cmp.Or(c.err, fmt.Errorf("job %d never starts: %s", c.jobs[e.ID]+1, sched.Reason(c.input(), e.ID)))
	}
	return c.ends, c.err
}

func epoch() time.Time { return time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC) }

func (c *cluster) input() sched.Input {
	return sched.Input{View: c.state.View(), Now: epoch().Add(c.now), Health: c.health, Limits: c.Planner}
}

// do applies a command. The first failure stops the simulation.
func (c *cluster) do(by string, command fsm.Command) (r fsm.Result) {
	data, err := fsm.Encode(fsm.Entry{By: by, At: epoch().Add(c.now), Command: command})
	if err == nil {
		r, err = c.state.Apply(c.state.Index()+1, data)
	}
	if err == nil && r.Refused() {
		err = fmt.Errorf("%s was rejected at %s: %s", command.Kind(), c.now, r.Message)
	}
	c.err = cmp.Or(c.err, err)
	return r
}

func (c *cluster) found() {
	for i := range c.lab.Nodes {
		name := fmt.Sprintf("gpu%04d", i)
		n, h := fsm.Node{ID: name, Name: name}, sched.Health{Node: name}
		for g := range c.lab.GPUs {
			uuid := fmt.Sprint(name, "-", g)
			n.GPUs, h.GPUs = append(n.GPUs, fsm.GPU{UUID: uuid, Index: g, Memory: 24 << 30}), append(h.GPUs, sched.GPUHealth{UUID: uuid, State: sched.StateOK})
		}
		c.health[name] = h
		if i > 0 {
			c.do(name, &fsm.Admit{Node: n, Access: "join"})
			continue
		}
		c.do(name, &fsm.Found{Cluster: "sim", Name: "sim", Node: n, Version: fsm.Newest})
		c.do(name, &fsm.Grant{Access: fsm.Access{ID: "join", Kind: fsm.AccessJoin, Secret: make([]byte, 32), Uses: c.lab.Nodes}})
		c.do(name, &fsm.SetScheduling{Order: c.Order})
	}
}

func (c *cluster) submit(jobs []int) {
	j := c.trace[jobs[0]]
	nodes, each := c.lab.split(j.GPUs)
	spec := fsm.Spec{Command: []string{"train"}, Device: fsm.Device{Kind: fsm.DeviceGPU, Count: each, Nodes: nodes}, Preemptible: c.Preemptible}
	switch {
	case c.RoughLimits:
		spec.TimeLimit = fsm.Duration(float64(j.Limit) * math.Pow(5, c.random.Float64()))
	case !c.NoLimits:
		spec.TimeLimit = fsm.Duration(j.Limit)
	}
	for _, i := range jobs {
		c.jobs, c.left[i] = append(c.jobs, i), c.trace[i].Run
		if c.NoHistory {
			spec.Project = fmt.Sprint("job", i)
			c.do(spec.Project, &fsm.Submit{Spec: spec})
		}
	}
	if !c.NoHistory {
		spec.Axes = []fsm.Axis{{Key: "seed", Values: slices.Repeat([]json.RawMessage{json.RawMessage("0")}, len(jobs))}}
		c.do(j.User, &fsm.Submit{Spec: spec})
	}
}

// plan makes and executes plans until there is nothing left to do at the current time.
func (c *cluster) plan() {
	for c.err == nil {
		p := sched.Make(c.input())
		if p.Empty() {
			return
		}
		for _, a := range p.Assignments {
			if r := c.do("leader", a.Command(0)); c.err == nil {
				c.start(c.state.View().Attempt(r.Token))
			}
		}
		for _, stop := range p.Preemptions {
			c.do("leader", &stop)
			if a := c.active[slices.IndexFunc(c.active, func(a *attempt) bool { return a.Token == stop.Token })]; a.end > c.now+checkpointTime {
				c.left[a.job], a.end, a.report, a.class = a.end-c.now, c.now+checkpointTime, never, fsm.ClassPreempted
				c.do(a.Node, &fsm.Publish{Token: a.Token, Node: a.Node, Seq: 1, Path: "last.pt", Files: 1, Size: 1, Digest: fmt.Sprintf("%064d", 0)})
			}
		}
		if p.Promise != nil {
			c.do("leader", p.Promise)
		}
	}
}

func (c *cluster) start(assigned *fsm.Attempt) {
	a := &attempt{Attempt: assigned, job: c.jobs[assigned.Experiment], report: never, class: fsm.ClassCompleted}
	a.end = c.now + c.left[a.job]
	if c.Progress {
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

// advance applies an attempt's finish or progress report if it is due, and reports whether the
// attempt has finished.
func (c *cluster) advance(a *attempt) bool {
	switch {
	case a.end <= c.now:
		for _, p := range a.Parts() {
			c.do(p.Node, &fsm.Finish{Token: a.Token, Node: p.Node, Class: a.class})
		}
		c.ends[a.job] = c.now
		return true
	case a.report <= c.now:
		done := 1 - float64(a.end-c.now)/float64(c.trace[a.job].Run)
		c.do(a.Node, &fsm.Measure{Node: a.Node, Runs: []fsm.Measured{{Token: a.Token, Results: fsm.Results{Fraction: done}}}})
		a.report = never
	}
	return false
}
