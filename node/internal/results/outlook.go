package results

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/resume"
)

// outlookEvery is the longest interval between checks of an outlook, which may list the files of
// the run. Young attempts are checked more often, because their users are still watching.
const outlookEvery = 30 * time.Second

// commitOutlook records what an interruption of a running attempt would do, if that has changed.
// The caller holds x.mu.
func (c *Charts) commitOutlook(ctx context.Context, a *fsm.Attempt, x *observation, final bool) {
	if final || !outlookDue(time.Since(a.StartedAt)) {
		return
	}
	outlook := resume.Foresee(&x.facts, a.Outlook, func() []runs.File { return c.savedFiles(ctx, a) })
	if outlook != nil && (a.Outlook == nil || *outlook != *a.Outlook) {
		c.commitOnce(ctx, x, &fsm.Observe{Token: a.Token, Node: c.Self, Outlook: outlook})
	}
}

// outlookDue reports whether the look at an attempt of this age includes its outlook.
func outlookDue(age time.Duration) bool {
	every := min(outlookEvery, (chartsEvery + age.Abs()/30).Truncate(chartsEvery))
	return age%every < chartsEvery
}

// savedFiles returns the files that an attempt has saved, or none if they cannot be listed now.
func (c *Charts) savedFiles(ctx context.Context, a *fsm.Attempt) []runs.File {
	if c.Local == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pastTimeout)
	defer cancel()
	files, _ := c.Local.SavedFiles(ctx, runs.Of(a)) // the next check tries again
	return files
}
