package pick

import (
	"context"
	"errors"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// AwaitsResults reports whether the results of an ended run may still change: they are being read,
// or were read from copies while a machine that may return was offline.
func AwaitsResults(v fsm.View, e *fsm.Experiment) bool {
	a := v.ResultAttempt(e)
	if a == nil || e.Hidden {
		return false
	}
	if v.AwaitsRules(e, fsm.RulesTag(v.ScoringOf(e).Rules)) {
		return true
	}
	n := v.Node(a.Node)
	return e.Results.IsProvisional() && n != nil && !n.Removed
}

// HasFinalFiles reports whether the listing of an ended run is the one that it will keep. It is not
// if the run's machine went offline before another one had learned how the run ended.
func (c *Picker) HasFinalFiles(ctx context.Context, e *fsm.Experiment) bool {
	a := c.View.ResultAttempt(e)
	if a == nil {
		return true
	}
	isFinal, err := c.isFinal(ctx, a)
	return isFinal || isGone(err) || errors.Is(err, runaccess.ErrDenied) // the choice reports those
}

// HasFinalListing reports whether the files that an attempt has left can be listed.
func (c *Picker) HasFinalListing(ctx context.Context, a *fsm.Attempt) bool {
	isFinal, _ := c.isFinal(ctx, a) // it is false after an error
	return isFinal && !a.Open()
}

func (c *Picker) isFinal(ctx context.Context, a *fsm.Attempt) (bool, error) {
	page, err := c.Files.List(ctx, runs.Of(a), "", 1)
	if err != nil {
		return false, err
	}
	n := c.View.Node(a.Node)
	mayReturn := n != nil && !n.Removed
	isCopy := page.Source != "" && page.Source != a.Node
	isComplete := slices.ContainsFunc(slices.Concat(page.Files, page.Missing), func(f runs.File) bool { return f.Final })
	return !isCopy || isComplete || !mayReturn, nil
}
