package results

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// pastTimeout bounds reading the earlier attempts and committing an observation, during which
	// the other runs of the machine are not looked at.
	pastTimeout = 5 * time.Second
	// pastRetry is the interval between tries if either fails. For reading, it doubles up to
	// maxPastRetry.
	pastRetry    = 10 * time.Second
	maxPastRetry = 10 * time.Minute
)

// retry spaces the tries of a read that may fail for a long time.
type retry struct {
	at      time.Time
	backoff time.Duration
}

func (r *retry) due() bool { return !time.Now().Before(r.at) }

func (r *retry) failed() {
	r.backoff = min(max(pastRetry, 2*r.backoff), maxPastRetry)
	r.at = time.Now().Add(r.backoff)
}

// linking is the state of reading the past of an attempt.
type linking struct {
	mu    sync.Mutex
	retry retry
	err   error // why the past is incomplete
}

// errPastUnread means that the earlier attempts have not been read completely yet.
var errPastUnread = errors.New("the earlier attempts are still being read")

// link passes to an attempt's Run the history that it continues. It returns why that is incomplete.
func (c *Charts) link(ctx context.Context, v fsm.View, a *fsm.Attempt, o *opened) error {
	err := c.updatePast(ctx, v, a, o)
	if known(a) == history.StartedOver { // its history has nothing of the earlier attempts
		return nil
	}
	return err
}

// update reads what is new in an attempt's files, and its past again if they show it to be misread.
func (c *Charts) update(ctx context.Context, v fsm.View, a *fsm.Attempt, o *opened, complete bool) error {
	err := c.read(ctx, v, a, o, complete)
	if tag, hasPast := o.run.PastTag(); hasPast && tag == "" && c.link(ctx, v, a, o) == nil {
		err = c.read(ctx, v, a, o, complete)
	}
	c.join(ctx, v, a, o)
	return err
}

// isPending reports whether an error of link concerns work that an attempt has probably continued,
// and that may become readable.
func isPending(a *fsm.Attempt, err error) bool {
	return err != nil && !isGone(err) && mayContinue(a)
}

func mayContinue(a *fsm.Attempt) bool { return a.Continues() || known(a) == history.Continued }

// retryLinks makes the next link of each attempt of an experiment read what is missing at once.
func (c *Charts) retryLinks(experiment uint64) {
	for a := range c.Member.State().View().Lineage(experiment) {
		c.mu.Lock()
		o := c.open[a.Token]
		c.mu.Unlock()
		if o != nil {
			o.linking.mu.Lock()
			o.linking.retry.at = time.Time{}
			o.linking.mu.Unlock()
		}
	}
}

// updatePast copies the history that an attempt may continue, unless its Run has all of that.
func (c *Charts) updatePast(ctx context.Context, v fsm.View, a *fsm.Attempt, o *opened) error {
	earlier := continued(v, a)
	if earlier == nil {
		o.run.Describe(describe(a), history.Start{})
		return nil
	}
	k := &o.linking
	k.mu.Lock()
	defer k.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, pastTimeout)
	defer cancel()
	saved, offered := c.saveOf(ctx, a, o)
	o.run.Describe(describe(a), history.Start{Saved: metrics.Seconds(saved), Offered: offered, Known: known(a)})
	// An attempt that started over passes on the saves that it has not replaced.
	for earlier.Takeover != nil && !earlier.Takeover.Loaded && inherits(earlier, saved) && continued(v, earlier) != nil {
		earlier = continued(v, earlier)
	}
	tag := earlier.Token.String() + " " + fsm.RulesTag(rulesOf(v, a))
	switch has, complete := o.run.PastTag(); {
	case has == tag && complete:
		return nil
	case !k.retry.due():
		return k.err
	}
	k.err = c.copyPast(ctx, v, earlier, o.run, tag)
	if k.err != nil && ctx.Err() == nil { // after a timeout, reading goes on where it stopped
		k.retry.failed()
		c.Logger.DebugContext(ctx, "could not read the earlier attempts", "token", a.Token.String(), "error", k.err)
	}
	return k.err
}

// copyPast reads the history of an ended attempt, and makes it the past of a Run.
func (c *Charts) copyPast(ctx context.Context, v fsm.View, a *fsm.Attempt, into *metrics.Run, tag string) error {
	o, err := c.openAttempt(a)
	if err != nil {
		return err
	}
	if a.Node != c.Self {
		defer c.tidy(c.columns(a))
	}
	o.run.ReadFor(into)
	unread := c.link(ctx, v, a, o)
	err = c.read(ctx, v, a, o, true)
	if err == nil && len(o.run.Series()) == 0 {
		_, err = o.files.Find(ctx) // Update takes a missing run for an empty one
	}
	if ctx.Err() != nil {
		return errors.Join(errPastUnread, ctx.Err())
	}
	if err != nil {
		unread = fmt.Errorf("read attempt %d: %w", a.Number, err)
	}
	// What was copied while the files were reachable is better than a part of it.
	if _, complete := into.PastTag(); unread != nil && complete {
		return nil
	}
	return cmp.Or(into.Continue(o.run, tag, unread != nil), unread)
}

// continued returns the attempt whose history a may continue, or nil. A program can also find its
// checkpoint on a disk that cvlab knows nothing of.
func continued(v fsm.View, a *fsm.Attempt) *fsm.Attempt {
	if earlier := v.Predecessor(a); earlier != nil || a.Number <= 1 {
		return earlier
	}
	earlier := v.Attempt(a.Previous)
	for earlier != nil && (earlier.StartedAt.IsZero() || !earlier.Rejected.IsZero()) {
		earlier = v.Attempt(earlier.Previous)
	}
	return earlier
}

// inherits reports whether an attempt already started with a save that was written at some time.
func inherits(a *fsm.Attempt, saved time.Time) bool {
	return a.Restored != nil && !saved.IsZero() && (saved.Before(a.StartedAt) || !saved.After(a.Restored.At))
}

func describe(a *fsm.Attempt) metrics.Attempt {
	seconds := func(t time.Time) float64 { return float64(max(0, t.UnixMilli())) / 1e3 }
	return metrics.Attempt{Number: a.Number, Began: seconds(a.StartedAt), Ended: seconds(a.EndedAt)}
}

// known returns what the state records about an attempt's start. While it runs, its further values
// may still correct an inference.
func known(a *fsm.Attempt) history.Continuation {
	switch t := a.Takeover; {
	case a.Verdict == fsm.VerdictResumed:
		return history.Continued
	case t == nil || (t.Inferred && a.Open()):
		return history.Undecided
	case t.Loaded:
		return history.Continued
	}
	return history.StartedOver
}

// saveOf returns when the save was written that an attempt has loaded, or else the one that it is
// most likely to load. offered is false if it has none.
func (c *Charts) saveOf(ctx context.Context, a *fsm.Attempt, o *opened) (at time.Time, offered bool) {
	if t := a.Takeover; t != nil && !t.At.IsZero() {
		return t.At, true
	}
	newest, listed := o.files.newestSave(ctx)
	switch {
	case a.Resumed != nil:
		return cmp.Or(a.ResumedAt, newest), true
	case !listed && a.Restored != nil:
		return a.Restored.At, true
	}
	return newest, !newest.IsZero() || (!a.Continues() && c.Member.State().View().Predecessor(a) != nil)
}

// takeoverOf returns the record of an attempt's start, or nil if it is too early for one. observed
// is what the hooks have seen, and verdict is what the attempt has proven.
func (c *Charts) takeoverOf(ctx context.Context, a *fsm.Attempt, o *opened, observed *fsm.Takeover, verdict fsm.Verdict) *fsm.Takeover {
	h, _ := o.run.History() // it is undecided after an error
	at, _ := c.saveOf(ctx, a, o)
	loaded := h.Continuation == history.Continued || verdict == fsm.VerdictResumed
	_, knowsPast := o.run.PastTag()
	isUndecided := h.Continuation == history.Undecided || !knowsPast
	switch {
	case o.trainings().Skips: // it keeps the work of the earlier attempts, whatever it trains next
		return &fsm.Takeover{Loaded: true, Inferred: true}
	case observed != nil && observed.Loaded:
		return &fsm.Takeover{Loaded: true, At: cmp.Or(observed.At, at).UTC()}
	case observed != nil && (a.Takeover == nil || !loaded): // the values may yet refute it
		return &fsm.Takeover{At: at.UTC()}
	case !loaded && isUndecided && verdict == "":
		return nil
	}
	return &fsm.Takeover{Loaded: loaded, At: at.UTC(), Inferred: true}
}

// incompleteNote explains why a history lacks earlier attempts.
func incompleteNote(err error) message.Message {
	if errors.Is(err, runs.ErrLost) {
		return message.Within(err)
	}
	if isGone(err) {
		return message.New("metrics.earlier_gone")
	}
	return message.New("metrics.earlier_missing")
}
