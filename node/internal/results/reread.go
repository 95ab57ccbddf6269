package results

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/curves"
)

const (
	// rereadEvery is the interval between searches for outdated results while no rule changes. They
	// find imported runs, those of machines that have left, and those whose reading failed.
	rereadEvery = 20 * time.Second
	// rulesEvery is the shortest interval between checks for changed rules.
	rulesEvery = 250 * time.Millisecond
	// maxRuledResults is the number of ruled metrics that take precedence in a run's results. The
	// other places are for goals and losses.
	maxRuledResults = 12
)

// FollowRules recomputes results that depend on other rules or another goal than their project has,
// or were read while a machine was away, until ctx ends. Results record all that, so a machine that
// was offline finds its work when it returns.
func (c *Charts) FollowRules(ctx context.Context) error {
	tick := time.NewTicker(rereadEvery)
	defer tick.Stop()
	var readings map[fsm.Scope]fsm.Reading
	var lastMove uint64
	for due := true; ; {
		changed := c.Member.State().Changed()
		v := c.Member.State().View()
		current := v.Readings()
		if moved := v.LastProjectMove(); moved != lastMove {
			lastMove = moved
			due = true
		}
		if token := c.unread.Load(); token != nil {
			if a := v.Attempt(*token); a == nil || !a.Open() {
				c.unread.CompareAndSwap(token, nil)
				due = true
			}
		}
		if due || !maps.Equal(current, readings) {
			readings = current
			if err := c.rereadOutdated(ctx, v, readings); err != nil {
				c.Logger.DebugContext(ctx, "could not apply reading rules", "error", err)
			}
		}
		if err := backoff.Sleep(ctx, rulesEvery); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
			due = false
		case <-tick.C:
			due = true
		}
	}
}

// rereadOutdated recomputes the outdated results of this machine's runs, newest first. The leader
// also reads the copies of ended runs whose machine is away.
func (c *Charts) rereadOutdated(ctx context.Context, v fsm.View, readings map[fsm.Scope]fsm.Reading) error {
	leader, _ := c.Member.Leader()
	batch := &fsm.Measure{}
	sent := time.Now()
	for e := range v.Newest() {
		reading := readings[v.ScopeOf(e)]
		tag := reading.Rules
		hasOldGoal := v.HasOldGoal(e)
		if e.ReadWith() == tag && !hasOldGoal {
			continue
		}
		a := v.ResultAttempt(e)
		if a == nil {
			continue
		}
		if a.Node != c.Self {
			if leader != c.Self || a.Open() || !v.AwaitsRules(e, tag) || !c.Away(a.Node) {
				continue
			}
			tag += fsm.FromCopies
		}
		// Without Again, a late entry cannot replace the final results of a run that has just
		// ended.
		if a.Node != batch.Node || a.Open() == batch.Again || isFull(batch) || time.Since(sent) > time.Second {
			if err := c.tell(ctx, batch); err != nil {
				return err
			}
			batch.Node = a.Node
			batch.Again = !a.Open()
			sent = time.Now()
		}
		r, err := c.reread(ctx, v, e, a)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			c.Logger.DebugContext(ctx, "could not read a run with its project's rules", "token", a.Token.String(), "error", err)
			continue
		}
		if r.IsProvisional() {
			tag = reading.Rules + fsm.FromCopies
		}
		if tag == e.ReadWith() && !hasOldGoal { // an earlier attempt is still unreachable
			continue
		}
		r.Rules = tag
		if r.HasSeveral() { // also if its files are gone, or it would be read forever
			r.Goal = reading.Goal
		}
		batch.Runs = append(batch.Runs, fsm.Measured{Token: a.Token, Results: r})
	}
	return c.tell(ctx, batch)
}

// reread returns the results of a run under the current rules. A run whose files are gone keeps
// the results that it has.
func (c *Charts) reread(ctx context.Context, v fsm.View, e *fsm.Experiment, a *fsm.Attempt) (fsm.Results, error) {
	o, err := c.openAttempt(a)
	if err != nil {
		return fsm.Results{}, err
	}
	output, err := o.files.Open(ctx, runs.Output)
	if err == nil {
		output.Close()
		_ = c.link(ctx, v, a, o) // results reports what is missing
		err = c.update(ctx, v, a, o, !a.Open())
	}
	if a.Node != c.Self {
		defer c.tidy(c.columns(a))
	}
	r := e.Results
	if err == nil {
		r = c.results(ctx, v, a, o, c.progressNow(ctx, v, a, o))
	} else if !isGone(err) {
		return fsm.Results{}, fmt.Errorf("read the output again: %w", err)
	}
	if r == nil {
		return fsm.Results{}, nil
	}
	got := *r
	if err != nil { // reading again would not help
		got.Rules = ""
	}
	return got, nil
}

// ruledGoals returns the ruled metrics among names as goals without a direction, which a summary
// keeps however many series a run has.
func ruledGoals(rules, names []string) (goals []curves.Goal) {
	for _, name := range printed.RuledMetrics(rules) {
		if slices.Contains(names, name) && len(goals) < maxRuledResults {
			goals = append(goals, curves.Goal{Metric: name})
		}
	}
	return goals
}

// rulesOf returns the reading rules that apply to an attempt.
func rulesOf(v fsm.View, a *fsm.Attempt) []string {
	if e := v.Experiment(a.Experiment); e != nil {
		return v.ScoringOf(e).Rules
	}
	return nil
}
