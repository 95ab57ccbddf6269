package results

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strconv"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/resume"
	"github.com/deveronica/cvlab/ui/curves"
)

// maxNamedPath is the length at which a caveat cuts off a path.
const maxNamedPath = 500

// noteMissingValues records the evaluations that an interruption has cost.
func (c *Charts) noteMissingValues(ctx context.Context, v fsm.View, a *fsm.Attempt, o *opened) {
	if a.Node != c.Self || !mayContinue(a) {
		return
	}
	h, _ := o.run.History() // it names no gap after an error
	x := &o.observation
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, warning := range h.Warnings {
		c.commitOnce(ctx, x, &fsm.Observe{Token: a.Token, Node: c.Self, Caveat: warning})
	}
	if h.Rewound && a.Takeover != nil && !a.Takeover.Inferred {
		c.commitOnce(ctx, x, &fsm.Observe{Token: a.Token, Node: c.Self, Caveat: message.New("resume.rewound", "experiment", a.Experiment)})
	}
}

// noteBackups points to the copies of outside files once an attempt is known to have started over.
// The caller holds x.mu.
func (c *Charts) noteBackups(ctx context.Context, a *fsm.Attempt, x *observation, final bool) {
	t := cmp.Or(x.takeover, a.Takeover)
	if t == nil || t.Loaded || len(x.facts.Backups()) == 0 {
		return
	}
	if isSettled := !t.Inferred || final || a.Verdict == fsm.VerdictStartedOver; isSettled {
		c.commitOnce(ctx, x, &fsm.Observe{Token: a.Token, Node: c.Self, Caveat: message.New("resume.fetch_outside", "experiment", a.Experiment)})
	}
}

// noteReplacedBest records if an attempt has saved a best checkpoint although the best result of
// its history is that of an earlier attempt. Programs do so that forget their best score when they
// resume.
func (c *Charts) noteReplacedBest(ctx context.Context, v fsm.View, a *fsm.Attempt, o *opened, r *fsm.Results) {
	if r == nil || len(r.Rows) == 0 || a.Node != c.Self || continued(v, a) == nil {
		return
	}
	row := curves.Expand(&r.Rows[0], r.Metrics)
	h, _ := o.run.History() // it has no series after an error
	peaks, err := o.run.Peaks(h.Series, row.Metric, row.Goal)
	if err != nil || len(peaks) == 0 || peaks[len(peaks)-1].Attempt == a.Number {
		return
	}
	limited, cancel := context.WithTimeout(ctx, pastTimeout)
	defer cancel()
	page, _ := c.Files.List(limited, runs.Of(a), "", 10_000) // it is empty after an error
	x := &o.observation
	x.mu.Lock()
	best := peaks[0].Attempt
	i := slices.IndexFunc(page.Files, func(f runs.File) bool {
		return x.facts.IsBest(f.Path) && !f.Input && !runs.IsOutside(f.Path) && f.Modified.After(a.StartedAt)
	})
	backups := slices.DeleteFunc(x.facts.Backups(), func(b resume.Backup) bool {
		return b.Attempt <= best || b.Evidence == resume.Mentioned || !x.facts.IsBest(resume.ShortName(b.Original))
	})
	x.mu.Unlock()

	value := strconv.FormatFloat(row.Values[row.Metric], 'g', 5, 64)
	seen := &fsm.Observe{Token: a.Token, Node: c.Self}
	if i >= 0 {
		seen.Caveat = message.New("resume.best_replaced", "path", message.Clip(page.Files[i].Path, maxNamedPath),
			"metric", row.Metric, "value", value, "attempt", best, "experiment", a.Experiment)
	} else if j := slices.IndexFunc(backups, func(b resume.Backup) bool { return !isUnchanged(limited, b) }); j >= 0 {
		b := backups[j]
		seen.Caveat = message.New("resume.best_backed_up", "path", message.Clip(b.Original, maxNamedPath),
			"metric", row.Metric, "value", value, "attempt", best, "command", message.Clip(b.Fetch(a.Experiment), 2*maxNamedPath))
	} else {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	c.commitOnce(ctx, x, seen)
}

// isUnchanged reports false when ctx ends, because a file server may never answer.
func isUnchanged(ctx context.Context, b resume.Backup) bool {
	answer := make(chan bool, 1)
	go func() {
		info, err := os.Stat(b.Original)
		answer <- err == nil && b.IsOf(info)
	}()
	select {
	case unchanged := <-answer:
		return unchanged
	case <-ctx.Done():
		return false
	}
}
