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
// a new cluster whose jobs provide what the trace says.
type Options struct {
	Order   fsm.QueueOrder
	Planner sched.Limits
	// NoLimits omits the time limits. RoughLimits multiplies each by a random factor from 1 to 5,
	// so that it does not reveal the run time.
	NoLimits, RoughLimits bool
	// NoHistory assigns each job its own user and project, so that the planner learns nothing from
	// earlier jobs.
	NoHistory bool
	// Progress makes every job report its progress.
	Progress bool
	// Preemptible submits all jobs as preemptible. A preempted job holds its GPUs for another
	// saveTime and later resumes where it stopped.
	Preemptible bool
	// MinSlice is the cluster's minimum slice, or 0 for the default.
	MinSlice time.Duration
	// CheckpointEvery is the interval between a job's checkpoints, for which a pause has to wait.
	// With 0, a job writes one as soon as it is asked.
	CheckpointEvery time.Duration
	// Estimates is the fraction of jobs whose start "cvlab why" estimates right after their
	// submission. They are chosen at random, whatever their wait will be.
	Estimates float64
}

// replanEvery is the longest time between two plans while jobs wait. A real leader plans every
// minute, which would make the simulation several times slower.
const replanEvery = 10 * time.Minute

// cluster simulates the leader's loop and the workers. The planner sees only the state, which
// contains no run time until that run has finished.
type cluster struct {
	Options
	trace   Trace
	lab     Lab
	state   *fsm.State
	health  map[string]sched.Health
	now     time.Duration
	wake    time.Duration   // when the leader plans again if nothing happens
	jobs    []int           // indexed by experiment ID, from 1
	left    []time.Duration // per job: work left when its next attempt starts
	active  []*attempt
	limits  *rand.Rand
	samples *rand.Rand
	outcome Outcome
	err     error
}

// Cvlab plays a trace under cvlab.
func Cvlab(ctx context.Context, t Trace, lab Lab, o Options) (Outcome, error) {
	c := &cluster{
		Options: o, trace: t, lab: lab, state: fsm.New(), health: map[string]sched.Health{}, wake: never,
		limits: rand.New(rand.NewPCG(1, 1)), samples: rand.New(rand.NewPCG(1, 2)), jobs: []int{-1}, left: make([]time.Duration, len(t)),
		outcome: Outcome{Starts: make([]time.Duration, len(t)), Ends: make([]time.Duration, len(t))},
	}
	c.found()
	for coming := t.submissions(); len(coming)+len(c.active) > 0 && c.err == nil; c.err = cmp.Or(c.err, ctx.Err()) {
		c.now = c.wake
		if len(coming) > 0 {
			c.now = min(c.now, t[coming[0][0]].Submit)
		}
		for _, a := range c.active {
			c.now = min(c.now, a.next())
		}
		c.active = slices.DeleteFunc(c.active, c.advance)
		first := len(c.jobs)
		for ; len(coming) > 0 && t[coming[0][0]].Submit <= c.now; coming = coming[1:] {
			c.submit(coming[0])
		}
		c.report()
		c.plan()
		for id := first; id < len(c.jobs); id++ {
			c.estimate(uint64(id))
		}
	}
	for e := range c.state.View().ByStatus(fsm.Pending) {
		return Outcome{}, cmp.Or(c.err, fmt.Errorf("job %d never starts: %s", c.jobs[e.ID]+1, sched.Reason(c.input(), e.ID)))
	}
	return c.outcome, c.err
}

func epoch() time.Time { return time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC) }

func (c *cluster) input() sched.Input {
	return sched.Input{View: c.state.View(), Now: epoch().Add(c.now), Health: c.health, Limits: c.Planner}
}

// try applies a command that may be rejected.
func (c *cluster) try(by string, command fsm.Command) (r fsm.Result) {
	data, err := fsm.Encode(fsm.Entry{By: by, At: epoch().Add(c.now), Command: command})
	if err == nil {
		r, err = c.state.Apply(c.state.Index()+1, data)
	}
	c.err = cmp.Or(c.err, err)
	return r
}

// do applies a command. The first failure stops the simulation.
func (c *cluster) do(by string, command fsm.Command) fsm.Result {
	r := c.try(by, command)
	if c.err == nil && r.Refused() {
		c.err = fmt.Errorf("%s was rejected at %s: %s", command.Kind(), c.now, r.Message)
	}
	return r
}

func (c *cluster) found() {
	for i := range c.lab.Nodes {
		name := fmt.Sprintf("gpu%04d", i)
		n := fsm.Node{ID: name, Name: name}
		h := sched.Health{Node: name}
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
		settings := &fsm.SetScheduling{Order: c.Order}
		if c.MinSlice > 0 {
			settings.MinSlice = new(fsm.Duration(c.MinSlice))
		}
		c.do(name, settings)
	}
}

func (c *cluster) submit(jobs []int) {
	j := c.trace[jobs[0]]
	nodes, each := c.lab.split(j.GPUs)
	spec := fsm.Spec{Command: []string{"train"}, Device: fsm.Device{Kind: fsm.DeviceGPU, Count: each, Nodes: nodes}, Preemptible: c.Preemptible}
	// All jobs run one program, so those that cannot resume must opt out.
	spec.Resumable = &j.Resumable
	switch {
	case c.RoughLimits:
		spec.TimeLimit = fsm.Duration(float64(j.Limit) * math.Pow(5, c.limits.Float64()))
	case !c.NoLimits:
		spec.TimeLimit = fsm.Duration(j.Limit)
	}
	for _, i := range jobs {
		c.jobs = append(c.jobs, i)
		c.left[i] = c.trace[i].Run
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

// waiting reports whether any experiment is pending.
func (c *cluster) waiting() bool {
	for range c.state.View().ByStatus(fsm.Pending) {
		return true
	}
	return false
}

// plan makes and executes plans until there is nothing left to do at the current time.
func (c *cluster) plan() {
	for round := 0; c.err == nil; round++ {
		p := sched.Make(c.input())
		if p.Empty() {
			c.wake = never
			if c.waiting() && len(c.active) > 0 {
				c.wake = c.now + max(replanEvery, c.quiet()/100)
			}
			if p.Wake > 0 && p.Wake < c.wake-c.now {
				c.wake = c.now + p.Wake
			}
			return
		}
		if round > 100+len(c.trace) {
			c.err = fmt.Errorf("the planner does not settle at %s: %+v", c.now, p)
		}
		for _, a := range p.Assignments {
			r := c.do("leader", a.Command(0))
			if c.err == nil {
				c.start(c.state.View().Attempt(r.Token))
			}
		}
		for _, stop := range p.Preemptions {
			c.do("leader", &stop)
			if c.err == nil {
				c.preempt(c.attempt(stop.Token))
			}
		}
		for _, request := range p.Pauses {
			c.do("leader", &request)
			if c.err == nil {
				c.requestPause(c.attempt(request.Token))
			}
		}
		for _, withdrawal := range p.Unpauses {
			c.do("leader", &withdrawal)
			if c.err == nil {
				c.withdrawPause(c.attempt(withdrawal.Token))
			}
		}
		if p.Promise != nil {
			c.do("leader", p.Promise)
		}
	}
}

// quiet returns how long ago the newest running attempt started. Spacing plans in proportion to it
// keeps jobs that run for months from dominating the simulation's time.
func (c *cluster) quiet() time.Duration { return c.now - c.active[len(c.active)-1].began }

// estimate records what "cvlab why" says about a new experiment, if it is sampled and has to wait.
func (c *cluster) estimate(id uint64) {
	if c.samples.Float64() >= c.Estimates || c.err != nil || c.state.View().Experiment(id).Status != fsm.Pending {
		return
	}
	sample := Estimate{Job: c.jobs[id]}
	if e := sched.Why(c.input(), id).Estimate; e.Known() && !e.Latest.IsZero() {
		sample.Known = true
		sample.Earliest = e.Earliest.Sub(epoch())
		sample.Latest = e.Latest.Sub(epoch())
	}
	c.outcome.Estimates = append(c.outcome.Estimates, sample)
}
