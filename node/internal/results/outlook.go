package results

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/resume"
)

const (
	// outlookEvery is the longest interval between checks of an outlook, which may list the files of
	// the run. Young attempts are checked more often, because their users are still watching.
	outlookEvery = 30 * time.Second
	// outlookFiles limits how many files of a run are searched for a checkpoint.
	outlookFiles = 50_000
)

// commitOutlook records what an interruption of a running attempt would do, if that has changed.
// The caller holds x.mu.
func (c *Charts) commitOutlook(ctx context.Context, v fsm.View, a *fsm.Attempt, x *observation, final bool) {
	if final || v.Version() < fsm.Version19 || !outlookDue(time.Since(a.StartedAt)) {
		return
	}
	outlook := resume.Foresee(&x.facts, a.Outlook, func() []runs.File { return c.someFiles(ctx, a) })
	if outlook != nil && (a.Outlook == nil || *outlook != *a.Outlook) {
		c.commitOnce(ctx, x, &fsm.Observe{Token: a.Token, Node: c.Self, Outlook: outlook})
	}
}

// outlookDue reports whether the look at an attempt of this age includes its outlook.
func outlookDue(age time.Duration) bool {
	every := min(outlookEvery, (chartsEvery + age.Abs()/30).Truncate(chartsEvery))
	return age%every < chartsEvery
}

// someFiles returns the first files of an attempt, or none if they cannot be listed now.
func (c *Charts) someFiles(ctx context.Context, a *fsm.Attempt) (files []runs.File) {
	ctx, cancel := context.WithTimeout(ctx, pastTimeout)
	defer cancel()
	for after, more := "", true; more; more = after != "" && len(files) < outlookFiles {
		page, err := c.Files.List(ctx, runs.Of(a), after, 10_000)
		if err != nil {
			return nil
		}
		files, after = append(files, page.Files...), page.Next
	}
	return files
}
