package notify

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/channel"
	"github.com/deveronica/cvlab/fsm/message"
)

// outcome is the result of sending a notification to one receiver of a channel.
type outcome struct {
	receiver string // a chat or a mail address; "" for a channel without a list of receivers
	err      error  // nil if it was delivered
	// permanent is set if another try would fail in the same way.
	permanent bool
	// retryAfter is how long the service wants no further request, or 0.
	retryAfter time.Duration
}

// isPermanent reports whether a response status rules out another try. Chat services use 4xx for a
// deleted webhook or a blocked bot. Other servers also send it while they are being set up.
func isPermanent(kind channel.Kind, status int) bool {
	if kind == channel.Webhook {
		return status == http.StatusGone
	}
	return status/100 == 4 && status != http.StatusRequestTimeout && status != http.StatusTooEarly && status != http.StatusTooManyRequests
}

// maxRetryAfter is the longest pause that a service can request. Retries end after a day anyway.
const maxRetryAfter = 24 * time.Hour

// parseRetryAfter returns the pause that a Retry-After header requests in seconds or as a date.
func parseRetryAfter(header string, now time.Time) time.Duration {
	if seconds, err := strconv.ParseFloat(header, 64); err == nil && seconds > 0 {
		return time.Duration(min(seconds, maxRetryAfter.Seconds()) * float64(time.Second))
	}
	if date, err := http.ParseTime(header); err == nil {
		return min(max(date.Sub(now), 0), maxRetryAfter)
	}
	return 0
}

// failure joins the errors among the outcomes, or returns nil if there are none. It names the
// receivers unless all have the same error.
func failure(all []outcome) error {
	if len(all) > 0 && !slices.ContainsFunc(all, func(o outcome) bool { return o.err == nil || o.err.Error() != all[0].err.Error() }) {
		return all[0].err
	}
	var texts []string
	for _, o := range all {
		if o.err != nil {
			texts = append(texts, o.receiver+": "+o.err.Error())
		}
	}
	if texts == nil {
		return nil
	}
	return errors.New(strings.Join(texts, "; "))
}

// partialTries is how often a notification is tried that other receivers already have, because
// their next one waits for it. The tries span 15 minutes, which outlasts greylisting.
const partialTries = 5

// progress is what the leader remembers about a channel between tries. A new leader starts without
// it, and may therefore repeat a notification.
type progress struct {
	number    uint64    // of the notification
	settled   []outcome // receivers that need no further try
	notBefore time.Time // as requested by the service
}

// skips returns a function that reports whether a receiver needs no further try of a notification.
func (p *progress) skips(x *fsm.Notification) func(receiver string) bool {
	if p.number != x.Number {
		p.number = x.Number
		p.settled = nil
	}
	return func(receiver string) bool {
		return slices.ContainsFunc(p.settled, func(o outcome) bool { return o.receiver == receiver })
	}
}

// record adds the outcomes of a try. It returns the errors of all receivers so far, and whether
// another try is needed.
func (p *progress) record(x *fsm.Notification, outcomes []outcome, now time.Time) (retry bool, _ error) {
	all := slices.Concat(p.settled, outcomes)
	for _, o := range outcomes {
		if o.err == nil || o.permanent {
			p.settled = append(p.settled, o)
		}
		if until := now.Add(o.retryAfter); until.After(p.notBefore) {
			p.notBefore = until
		}
	}
	partial := slices.ContainsFunc(all, func(o outcome) bool { return o.err == nil })
	return len(p.settled) < len(all) && (!partial || x.Tries+1 < partialTries), failure(all)
}

// notRetried starts the problem of a subscription whose oldest notification is abandoned. It is
// stored in the state, so it must not change.
const notRetried = "not retried: "

// isAbandoned reports whether a notification remains in the state only so that its subscription
// shows the problem. Ending it would clear that.
func isAbandoned(v fsm.View, x *fsm.Notification) bool {
	if x.Tries == 0 {
		return false
	}
	s := v.Subscription(x.Subscription)
	return s != nil && strings.HasPrefix(s.Problem, notRetried)
}

// problemOf returns the problem with which a try is committed.
func problemOf(x *fsm.Notification, retry bool, err error) string {
	switch {
	case err == nil, !retry && x.Subscription == "": // only a subscription can show a problem
		return ""
	case retry:
		return message.Clip(err.Error(), 500)
	}
	return message.Clip(notRetried+err.Error(), 500)
}
