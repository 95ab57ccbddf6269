package worker

import (
	"context"
	"slices"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/unlisted"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
)

// followReads stops an attempt that uses other data than its terminal would have. It judges a read
// one round later, so that a program which fails for lack of a file can end with its progress.
func (w *Worker) followReads(ctx context.Context, token fsm.Token, t *task) {
	const shortest, longest = 2 * time.Second, time.Minute
	judged := 0
	for pause := shortest; backoff.Sleep(ctx, pause) == nil; pause = max(shortest, min(time.Since(t.about.created)/10, longest)) {
		c, isWanted := w.readsOf(token, t)
		if !isWanted {
			return
		}
		c.Reads = slices.DeleteFunc(c.Reads, func(r places.Access) bool { return time.Since(r.At) < pause || c.IsLateMiss(r) })
		if len(c.Reads) <= judged {
			continue
		}
		verdict, err := w.judgeReads(ctx, t, c)
		if err == nil && verdict.Differs != "" {
			return
		} else if err == nil {
			judged = len(c.Reads)
			t.judged = c.Reads[judged-1].At
		}
	}
}

// orUnlisted judges the reads of an attempt that has ended.
func (w *Worker) orUnlisted(ctx context.Context, token fsm.Token, t *task, o outcome.Outcome) outcome.Outcome {
	c, isWanted := w.readsOf(token, t)
	if !isWanted || o.Class == fsm.ClassCancelled || !c.Attempt.Rejected.IsZero() {
		return o
	}
	c.Failed = o.Class == fsm.ClassUserError
	if _, s := w.replica.SpecOf(token); c.Failed && len(s.Parents()) > 0 {
		c.Project = nil // it may need a predecessor's file, and not the submitter's older one
	}
	if o.Missing != "" && !c.IsAtOrigin {
		c.Reads = append(c.Reads, places.Access{Path: o.Missing, At: time.Now(), Absent: true, Source: places.Named})
	}
	verdict, _ := w.judgeReads(ctx, t, c) // it is logged
	a, s := w.replica.SpecOf(token)
	switch {
	case a == nil:
	case !a.Unlisted.IsZero():
		return outcome.Outcome{Class: fsm.ClassPreempted, Code: o.Code, Ran: o.Ran, Usage: o.Usage, Message: a.Unlisted}
	case o.Class != fsm.ClassCompleted:
	case verdict.Stale != "":
		o.Message = fsm.NewWarning(message.New("terminal.leftover_used", "path", verdict.Stale, "node", w.preparer.NodeName))
	case verdict.Unverified != "":
		origin := s.Terminal.Node
		if n := w.replica.View().Node(origin); n != nil {
			origin = n.Name
		}
		o.Message = fsm.NewWarning(message.New("terminal.unlisted_unverified", "path", verdict.Unverified, "node", w.preparer.NodeName, "origin", origin))
	}
	return o
}

// judgeReads compares an attempt's reads with the submitting machine, and commits a difference.
func (w *Worker) judgeReads(ctx context.Context, t *task, c unlisted.Check) (unlisted.Verdict, error) {
	token := c.Attempt.Token
	verdict, err := w.o.Unlisted(ctx, c)
	t.equal = append(t.equal, verdict.Equal...)
	if err != nil && ctx.Err() == nil {
		w.logger.InfoContext(ctx, "could not compare the reads of an attempt", "token", token.String(), "error", err)
	}
	if verdict.Differs == "" {
		return verdict, err
	}
	report := &fsm.ReportUnlisted{Token: token, Node: w.replica.ID(), Path: verdict.Differs, Directories: verdict.Follow, Discard: !c.Failed || verdict.IsTainted}
	report.Reached = verdict.Reached
	report.Leftover = verdict.Leftover
	report.Aside = verdict.Aside
	r, err := w.replica.Propose(ctx, report)
	if err == nil {
		w.replica.CatchUp(ctx, r.Index)
	}
	return verdict, err
}

// readsOf returns the check of an attempt's reads, if it needs one.
func (w *Worker) readsOf(token fsm.Token, t *task) (c unlisted.Check, isWanted bool) {
	a, s := w.replica.SpecOf(token)
	if a == nil || !a.Open() || w.o.Unlisted == nil || !s.RecordsReads() {
		return c, false
	}
	v := w.replica.View()
	c = w.preparer.Reads(a, s, t.rights)
	c.Equal = t.equal
	c.Judged = t.judged
	e := v.Experiment(a.Experiment)
	c.Since = e.CreatedAt
	writers := v.Predecessors(s)
	for old := v.Attempt(s.Continues); old != nil; old = v.Attempt(v.Spec(v.Experiment(old.Experiment)).Continues) {
		writers = append(writers, v.Experiment(old.Experiment))
	}
	for _, other := range writers {
		if other.CreatedAt.Before(c.Since) {
			c.Since = other.CreatedAt
		}
	}
	return c, true
}
