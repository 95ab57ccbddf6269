package fsm

import (
	"cmp"
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// VersionOfNotifications is from when on people are told of events.
const VersionOfNotifications = 5

// Notification is a message that is still to be sent to one notification channel. It collects events until sending begins.
type Notification struct {
	// Number and Epoch, the recovery epoch, make its ID.
	Number uint64 `json:"number"`
	Epoch  uint64 `json:"epoch,omitempty"`
	// Subscription says where it goes; URL does for a channel that a config names, for its User.
	Subscription string      `json:"subscription,omitempty"`
	URL          string      `json:"url,omitempty"`
	User         string      `json:"user"`
	Happened     []Happening `json:"happened"`
	// More is how many events there were beyond maxHappened.
	More int `json:"more,omitempty"`
	// FirstAt and LastAt are of its events.
	FirstAt time.Time `json:"first_at"`
	LastAt  time.Time `json:"last_at"`
	// BegunAt is when sending began. Later events make another notification, so that a repeat says the same as the first try.
	BegunAt time.Time `json:"begun_at,omitzero"`
	// Tries are those that failed; the next one is at NotBefore.
	Tries     int       `json:"tries,omitempty"`
	NotBefore time.Time `json:"not_before,omitzero"`
}

// Happening is one event of a notification.
type Happening struct {
	Event Event `json:"event"`
	// Experiment is what it is about, or any of a sweep; 0 for a machine alone.
	Experiment uint64 `json:"experiment,omitempty"`
	// Attempt is the one that ended or does not use its GPU: the experiment may have another one when people are told.
	Attempt Token `json:"attempt,omitzero"`
	// Sweep says that it is about the whole sweep.
	Sweep bool   `json:"sweep,omitempty"`
	Node  string `json:"node,omitempty"`
	// Back says that a lost machine answers again.
	Back bool      `json:"back,omitempty"`
	At   time.Time `json:"at"`
}

// While people are told of nothing, a notification collects events: until quietFor after the last one, and for collectFor at most.
const (
	quietFor   = 10 * time.Second
	collectFor = time.Minute
)

// DueAt is when its next try is to be made.
func (n *Notification) DueAt() time.Time {
	if !n.BegunAt.IsZero() {
		return n.NotBefore
	}
	due := n.LastAt.Add(quietFor)
	if last := n.FirstAt.Add(collectFor); last.Before(due) {
		return last
	}
	return due
}

// ID is the same at each try, and no other notification of the cluster has it.
func (n *Notification) ID() string {
	return strconv.FormatUint(n.Epoch, 10) + "-" + strconv.FormatUint(n.Number, 10)
}

// Channel is equal for notifications that go to the same place.
func (n *Notification) Channel() string {
	return channel{subscription: n.Subscription, url: n.URL}.key()
}

const (
	// maxHappened is how many events one notification names.
	maxHappened = 50
	// failureQuiet is how long after the first failure of a sweep nobody is told of further ones; its end tells how many there were.
	failureQuiet = time.Hour
	// followedFor is how long people are taken to look at a run that they follow.
	followedFor = 10 * time.Minute
)

// noteEvents finds out of what people are to be told after an entry has changed experiments.
func (t *tx) noteEvents(before View) {
	if t.meta.version() < VersionOfNotifications {
		return
	}
	var sweeps []uint64
	for _, id := range t.changed {
		was, e := before.Experiment(id), t.view().Experiment(id)
		if was == nil || was.Status == e.Status || !e.stopped(was.Status) {
			continue
		}
		b := t.view().Batch(e.Batch)
		t.tellEnd(e, b)
		if b.Count > 1 && !slices.Contains(sweeps, b.ID) {
			sweeps = append(sweeps, b.ID)
		}
	}
	for _, id := range sweeps {
		t.tellSweep(t.view().Batch(id))
	}
}

// stopped says whether an experiment, whose status was another one, goes on no more and people do not know yet: who cancels or holds one knows.
func (e *Experiment) stopped(was Status) bool {
	switch e.Status {
	case Completed, Failed:
		return true
	case Held:
		return was == Running
	case Cancelled:
		return e.Message.Code() != "" && e.Message != message.New("state.cancelled_by", "user", e.User)
	}
	return false
}

// event is what a stopped experiment is for people.
func (e *Experiment) event() Event {
	if e.Outcome() == Completed {
		return EventEnded
	}
	return EventFailed
}

// channel is where somebody wants to be told.
type channel struct{ subscription, url, user string }

func (c channel) key() string { return c.subscription + " " + c.url }

// channels gives where people want to be told of an experiment, each place once. wants is asked with the events that they have named.
func (t *tx) channels(e *Experiment, wants func(on []Event) bool) []channel {
	var all []channel
	var urls []string
	spec := t.view().Spec(e)
	// Who follows a run in the terminal sees how it ends, but may have gone home from a long one.
	watched := spec.Followed && t.now.Sub(e.CreatedAt) < followedFor
	for s := range t.view().Subscriptions() {
		theirs := s.Project == "" && s.User == e.User || s.Project != "" && s.Project == e.Project && t.mayTell(s.User, e)
		if theirs && (!watched || s.User != e.User) && wants(s.On) && !slices.Contains(urls, s.URL) {
			urls = append(urls, s.URL)
			all = append(all, channel{subscription: s.ID, user: s.User})
		}
	}
	for _, url := range spec.Notify {
		if wants(spec.NotifyOn) && !slices.Contains(urls, url) && !t.view().Removed(e.User) {
			urls = append(urls, url)
			all = append(all, channel{url: url, user: e.User})
		}
	}
	return all
}

// tellEnd tells of the end of one experiment. Who does not want each run of a sweep is told of its first failure, and of its end.
func (t *tx) tellEnd(e *Experiment, b *Batch) {
	event, told := e.event(), false
	for _, alone := range []bool{true, false} {
		if !alone && (b.Count == 1 || event != EventFailed || t.now.Sub(b.FailureToldAt) < failureQuiet) {
			break
		}
		for _, c := range t.channels(e, func(on []Event) bool {
			return event.wanted(on) && alone == (b.Count == 1 || slices.Contains(on, EventEach))
		}) {
			told = told || !alone
			t.tellEvent(c, Happening{Event: event, Experiment: e.ID, Attempt: e.Token, Sweep: !alone, At: t.now})
		}
	}
	if told {
		changed := *b
		changed.FailureToldAt = t.now
		t.put(&changed)
	}
}

// tellSweep tells of the end of a sweep, if it has ended. That says more than its failures, of which nobody was told yet.
func (t *tx) tellSweep(b *Batch) {
	event := EventEnded
	channels := t.channels(t.view().Experiment(b.ID), func(on []Event) bool { return !slices.Contains(on, EventEach) })
	if len(channels) == 0 {
		return
	}
	for id := b.ID + uint64(b.Count); id > b.ID; id-- { // what was submitted last mostly ends last
		switch s := t.view().Experiment(id - 1).Status; {
		case !s.Ended():
			return
		case s == Failed:
			event = EventFailed
		}
	}
	channels = t.channels(t.view().Experiment(b.ID), func(on []Event) bool { return !slices.Contains(on, EventEach) && event.wanted(on) })
	for _, c := range channels {
		if n := t.waiting(c); n != nil {
			n = n.clone()
			n.Happened = slices.DeleteFunc(n.Happened, func(h Happening) bool {
				return h.Sweep && t.view().Experiment(h.Experiment).Batch == b.ID
			})
			t.put(n)
		}
		t.tellEvent(c, Happening{Event: event, Experiment: b.ID, Sweep: true, At: t.now})
	}
}

// waiting gives the notification of a channel that still collects events, nil if there is none.
func (t *tx) waiting(c channel) *Notification {
	return t.collecting.get(c.key())
}

func (n *Notification) clone() *Notification {
	c := *n
	c.Happened = slices.Clone(n.Happened)
	return &c
}

// tellEvent adds an event to what a channel is to be told next.
func (t *tx) tellEvent(c channel, h Happening) {
	n := t.waiting(c)
	if n == nil {
		t.meta.Notifications++
		n = &Notification{Number: t.meta.Notifications, Epoch: t.meta.Epoch, Subscription: c.subscription, URL: c.url, User: c.user, FirstAt: t.now}
	} else {
		n = n.clone()
	}
	n.LastAt = t.now
	if len(n.Happened) < maxHappened {
		n.Happened = append(n.Happened, h)
	} else {
		n.More++
	}
	t.put(n)
}

// Notifications walks what is still to be sent, oldest first.
func (v View) Notifications() iter.Seq[*Notification] { return values(v.notifications.all()) }

// Notification gives one that is still to be sent, nil if there is none.
func (v View) Notification(number uint64) *Notification { return v.notifications.get(number) }

// BeginNotification closes a notification to further events; its first try follows.
type BeginNotification struct {
	Number uint64 `json:"number"`
}

// Kind implements Command.
func (*BeginNotification) Kind() string { return "notify" }

func (*BeginNotification) since() int { return VersionOfNotifications }

func (c *BeginNotification) apply(t *tx) Result {
	old := t.view().Notification(c.Number)
	if old == nil {
		return refuse(NotFound, message.New("state.notification_gone"))
	}
	n := old.clone()
	n.BegunAt = cmp.Or(n.BegunAt, t.now)
	t.put(n)
	return ok()
}

// EndNotification reports a try: the notification was delivered, or is tried again later, or is given up after a day.
type EndNotification struct {
	Number uint64 `json:"number"`
	// Problem is why it was not delivered; empty if it was.
	Problem string `json:"problem,omitempty"`
}

// How often a notification is tried: after a minute, two, four … up to an hour, for a day.
const (
	firstAgain = time.Minute
	maxAgain   = time.Hour
	triedFor   = 24 * time.Hour
)

// Kind implements Command.
func (*EndNotification) Kind() string { return "notified" }

func (*EndNotification) since() int { return VersionOfNotifications }

func (c *EndNotification) apply(t *tx) Result {
	old := t.view().Notification(c.Number)
	if old == nil {
		return refuse(NotFound, message.New("state.notification_gone"))
	}
	n := old.clone()
	n.Tries++
	again := firstAgain
	for range n.Tries - 1 {
		again = min(2*again, maxAgain)
	}
	n.NotBefore = t.now.Add(again)
	if c.Problem != "" && n.NotBefore.Sub(n.BegunAt) < triedFor {
		t.noteProblem(n, c.Problem)
		t.put(n)
		return ok()
	}
	t.noteProblem(n, c.Problem)
	t.drop(n)
	r := ok()
	if c.Problem != "" {
		r.Message = message.New("state.notification_given_up", "user", n.User, "problem", c.Problem)
	}
	return r
}

// noteProblem shows on a subscription whether the last try reached it.
func (t *tx) noteProblem(n *Notification, problem string) {
	old := t.view().Subscription(n.Subscription)
	if old == nil || old.Problem == "" && problem == "" {
		return
	}
	s := *old
	s.Problem, s.ProblemAt = problem, t.now
	if problem == "" {
		s.ProblemAt = time.Time{}
	}
	t.put(&s)
}

// redateNotifications is the part of a SetClock that concerns what people are still to be told.
func (t *tx) redateNotifications(r redating, old tables) {
	for _, x := range old.notifications.all() {
		n := x.clone()
		for i := range n.Happened {
			r.move(&n.Happened[i].At)
		}
		if r.move(&n.FirstAt, &n.LastAt, &n.BegunAt, &n.NotBefore); r.took() {
			t.put(n)
		}
	}
	for _, x := range old.subscriptions.all() {
		s := *x
		if r.move(&s.CreatedAt, &s.ProblemAt); r.took() {
			t.put(&s)
		}
	}
	for _, x := range old.batches.all() {
		b := *x
		if r.move(&b.FailureToldAt); r.took() {
			t.put(&b)
		}
	}
}
