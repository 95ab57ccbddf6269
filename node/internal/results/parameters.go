package results

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/curves"
)

// commitReceived records the parameters that an attempt's program has received. What people type in
// an interactive run is private, and the arguments with which an attempt resumes are not
// parameters. The caller holds x.mu.
func (c *Charts) commitReceived(ctx context.Context, v fsm.View, a *fsm.Attempt, x *observation) {
	e := v.Experiment(a.Experiment)
	s := v.Spec(e)
	resumes := a.Addition != nil && len(a.Addition.Args) > 0
	isKnown := e.Received != "" && !a.Previous.IsZero()
	repeatsKnown := resumes && isKnown
	if s.NeedsKit() || s.Interactive || repeatsKnown {
		return
	}
	got := x.facts.Received()
	if original := v.Continued(e); original != nil && resumes {
		got.Parameters = withoutAdded(got.Parameters, a.Addition.Args, spec.DecodeReceived(v.Experiment(original.Experiment).Received))
	}
	if !reflect.DeepEqual(got, x.parameters) {
		masks, err := c.Masks(e)
		if err != nil { // the next look tries again
			return
		}
		x.parameters = got
		x.received = got.Encode(masks.All)
	}
	if x.received != "" && x.received != e.Received {
		c.commitOnce(ctx, x, &fsm.Observe{Token: a.Token, Node: c.Self, Received: x.received})
	}
}

// withoutAdded resets each parameter that an added argument sets to its value in the original run.
func withoutAdded(all []spec.Parameter, added []string, original spec.Received) (kept []spec.Parameter) {
	for _, p := range all {
		options := strings.FieldsFunc(p.Options, func(r rune) bool { return strings.ContainsRune(" {}=", r) })
		setsIt := func(word string) bool {
			name, _, _ := strings.Cut(word, "=")
			return slices.Contains(options, name)
		}
		i := slices.IndexFunc(original.Parameters, func(old spec.Parameter) bool { return old.Key == p.Key })
		switch {
		case !slices.ContainsFunc(added, setsIt):
			kept = append(kept, p)
		case i >= 0:
			kept = append(kept, original.Parameters[i])
		}
	}
	return kept
}

// totals are the numbers of epochs and steps that an experiment trains for, or 0.
type totals struct {
	epochs, steps int
	received      string // from which they were derived
}

// totalsOf returns the totals of an attempt, according to its parameters.
func (x *observation) totalsOf(v fsm.View, a *fsm.Attempt) totals {
	e := v.Experiment(a.Experiment)
	if e == nil {
		return totals{}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.totals == nil || x.totals.received != e.Received {
		x.totals = &totals{received: e.Received}
		x.totals.epochs, x.totals.steps = spec.Totals(v.Spec(e), e.Ordinal, spec.DecodeReceived(e.Received))
	}
	return *x.totals
}

// lastStep returns the greatest step of a run's own metrics.
func lastStep(series []metrics.Series) (last float64) {
	for _, s := range series {
		if s.File != curves.SystemFile {
			last = max(last, s.All.To)
		}
	}
	return last
}
