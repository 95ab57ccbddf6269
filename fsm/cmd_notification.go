package fsm

import (
	"cmp"
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Notification is a message waiting to be sent to one notification channel. It collects events
// until sending starts.
type Notification struct {
	// Number and Epoch, the recovery epoch, form its ID.
	Number uint64 `json:"number"`
	Epoch  uint64 `json:"epoch,omitempty"`
	// Subscription identifies the destination. For a channel named in a config, URL does instead,
	// on behalf of User.
	Subscription string      `json:"subscription,omitempty"`
	URL          string      `json:"url,omitempty"`
	User         string      `json:"user"`
	Happened     []Happening `json:"happened"`
	// More is the number of events beyond maxHappened.
	More int `json:"more,omitempty"`
	// FirstAt and LastAt are the times of the first and last event.
	FirstAt time.Time `json:"first_at"`
	LastAt  time.Time `json:"last_at"`
	// BegunAt is when sending started. Later events go into a new notification, so that a retry has
	// the same content as the first try.
	BegunAt time.Time `json:"begun_at,omitzero"`
	// Tries counts the failed deliveries. The next try is at NotBefore.
	Tries     int       `json:"tries,omitempty"`
	NotBefore time.Time `json:"not_before,omitzero"`
}

// Happening is one event of a notification.
type Happening struct {
	Event Event `json:"event"`
	// Experiment is the event's experiment, or any experiment of its sweep. It is 0 for an event
	// that concerns only a machine.
	Experiment uint64 `json:"experiment,omitempty"`
	// Attempt is the attempt that ended or is not using its GPU. The experiment may have another
	// attempt by the time the notification is sent.
	Attempt Token `json:"attempt,omitzero"`
	// Sweep is set if the event concerns the entire sweep.
	Sweep bool   `json:"sweep,omitempty"`
	Node  string `json:"node,omitempty"`
	// Back is set if an unreachable machine is reachable again.
	Back bool      `json:"back,omitempty"`
	At   time.Time `json:"at"`
	// Quiet and LongestPause are as in ReportStall.
	Quiet        Duration `json:"quiet,omitempty"`
	LongestPause Duration `json:"longest_pause,omitempty"`
	// Problem and Detail are as in ReportStorage.
	Problem StorageProblem  `json:"problem,omitempty"`
	Detail  message.Message `json:"detail,omitzero"`
}

// Before it is sent, a notification collects events until quietFor after the last one, but for at
// most collectFor.
const (
	quietFor   = 10 * time.Second
	collectFor = time.Minute
)

// DueAt returns the time of the next delivery try.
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

// ID returns an identifier that is unique in the cluster and stable across retries.
func (n *Notification) ID() string {
	return strconv.FormatUint(n.Epoch, 10) + "-" + strconv.FormatUint(n.Number, 10)
}

// Channel returns a key that is equal for notifications with the same destination.
func (n *Notification) Channel() string {
	return channel{subscription: n.Subscription, url: n.URL}.key()
}

const (
	// maxHappened is the maximum number of events that one notification lists.
	maxHappened = 50
	// failureQuiet is how long further failure notifications are suppressed after a sweep's first
	// failure. The notification of its end reports the total.
	failureQuiet = time.Hour
	// followedFor is how long a user is assumed to watch a run that they follow.
	followedFor = 10 * time.Minute
)

// noteEvents queues the notifications for the experiments that an entry has changed.
func (t *tx) noteEvents(before View) {
	if t.meta.version() < Version5 {
		return
	}
	var sweeps []uint64
	for _, id := range t.changed {
		was := before.Experiment(id)
		e := t.view().Experiment(id)
		if was == nil || was.Status == e.Status || !e.stopped(was.Status) {
			continue
		}
		b := t.view().Batch(e.Batch)
		t.notifyEnd(e, b)
		if b.Count > 1 && !slices.Contains(sweeps, b.ID) {
			sweeps = append(sweeps, b.ID)
		}
	}
	for _, id := range sweeps {
		t.notifySweep(t.view().Batch(id))
	}
}

// stopped reports whether an experiment whose status changed from was has stopped without its owner
// knowing. An owner who cancels or holds an experiment already knows.
func (e *Experiment) stopped(was Status) bool {
	switch e.Status {
	case Completed, Failed:
		return true
	case Held:
		return was == Running
	case Cancelled:
		return !e.CancelCause().KnownToOwner()
	}
	return false
}

// event returns the notification event for a stopped experiment.
func (e *Experiment) event() Event {
	if e.Outcome() == Completed {
		return EventEnded
	}
	return EventFailed
}

// channel is a user's notification destination.
type channel struct{ subscription, url, user string }

func (c channel) key() string { return c.subscription + " " + c.url }

// channels returns the distinct destinations to notify about an experiment. wants is called with
// the events that each has subscribed to.
func (t *tx) channels(e *Experiment, wants func(on []Event) bool) []channel {
	// A user who follows a run in the terminal sees its end, but may have walked away from a long
	// one.
	return t.channelsOf(e, t.view().Spec(e).Followed && t.now.Sub(e.CreatedAt) < followedFor, wants)
}

// channelsOf is like channels. If watched is set, it omits the owner's subscriptions.
func (t *tx) channelsOf(e *Experiment, watched bool, wants func(on []Event) bool) []channel {
	var all []channel
	var urls []string
	spec := t.view().Spec(e)
	for s := range t.view().Subscriptions() {
		followsOwn := s.Project == "" && s.User == e.User
		theirs := followsOwn || (s.Project != "" && s.Project == e.Project && t.mayNotify(s.User, e))
		isWatching := watched && s.User == e.User
		if theirs && !isWatching && wants(s.On) && !slices.Contains(urls, s.URL) {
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

// notifyEnd queues notifications for the end of one experiment. Subscribers who do not want every
// run of a sweep are notified only of its first failure and of its end.
func (t *tx) notifyEnd(e *Experiment, b *Batch) {
	event := e.event()
	told := false
	for _, alone := range []bool{true, false} {
		if !alone && (b.Count == 1 || event != EventFailed || t.now.Sub(b.FailureToldAt) < failureQuiet) {
			break
		}
		for _, c := range t.channels(e, func(on []Event) bool {
			return event.wanted(on) && alone == (b.Count == 1 || slices.Contains(on, EventEach))
		}) {
			told = told || !alone
			t.notifyEvent(c, Happening{Event: event, Experiment: e.ID, Attempt: e.Token, Sweep: !alone, At: t.now})
		}
	}
	if told {
		changed := *b
		changed.FailureToldAt = t.now
		t.put(&changed)
	}
}

// notifySweep queues notifications for the end of a sweep, if it has ended. They supersede unsent
// notifications of its failures.
func (t *tx) notifySweep(b *Batch) {
	event := EventEnded
	channels := t.channels(t.view().Experiment(b.ID), func(on []Event) bool { return !slices.Contains(on, EventEach) })
	if len(channels) == 0 {
		return
	}
	for i := b.Count - 1; i >= 0; i-- { // the last one submitted usually ends last
		switch s := t.view().Experiment(b.Member(i)).Status; {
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
		t.notifyEvent(c, Happening{Event: event, Experiment: b.ID, Sweep: true, At: t.now})
	}
}

// waiting returns the channel's notification that is still collecting events, or nil if there is
// none.
func (t *tx) waiting(c channel) *Notification {
	return t.collecting.get(c.key())
}

func (n *Notification) clone() *Notification {
	c := *n
	c.Happened = slices.Clone(n.Happened)
	return &c
}

// notifyEvent adds an event to a channel's next notification.
func (t *tx) notifyEvent(c channel, h Happening) {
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

// Notifications iterates over the unsent notifications, oldest first.
func (v View) Notifications() iter.Seq[*Notification] { return values(v.notifications.all()) }

// Notification returns the unsent notification with the given number, or nil if there is none.
func (v View) Notification(number uint64) *Notification { return v.notifications.get(number) }

// BeginNotification closes a notification to further events, before its first delivery try.
type BeginNotification struct {
	Number uint64 `json:"number"`
}

// Kind implements Command.
func (*BeginNotification) Kind() string { return "notify" }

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

// EndNotification reports the result of a delivery try. A failed notification is retried later, or
// dropped after a day.
type EndNotification struct {
	Number uint64 `json:"number"`
	// Problem is the reason why delivery failed, or empty on success.
	Problem string `json:"problem,omitempty"`
}

// A notification is retried after 1, 2, 4 … minutes, up to an hour apart, for one day.
const (
	firstAgain = time.Minute
	maxAgain   = time.Hour
	triedFor   = 24 * time.Hour
)

// Kind implements Command.
func (*EndNotification) Kind() string { return "notified" }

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

// noteProblem records on a subscription whether the last delivery succeeded.
func (t *tx) noteProblem(n *Notification, problem string) {
	old := t.view().Subscription(n.Subscription)
	if old == nil || (old.Problem == "" && problem == "") {
		return
	}
	s := *old
	s.Problem = problem
	s.ProblemAt = t.now
	if problem == "" {
		s.ProblemAt = time.Time{}
	}
	t.put(&s)
}

// redateNotifications applies a SetClock to unsent notifications and to subscriptions.
func (t *tx) redateNotifications(r redating, old tables) {
	for _, x := range old.notifications.all() {
		n := x.clone()
		for i := range n.Happened {
			r.move(&n.Happened[i].At)
		}
		r.move(&n.FirstAt, &n.LastAt, &n.BegunAt, &n.NotBefore)
		if r.changed() {
			t.put(n)
		}
	}
	redateAll(t, r, old.subscriptions.all(), func(r *redating, s *Subscription) { r.move(&s.CreatedAt, &s.ProblemAt) })
	redateAll(t, r, old.batches.all(), func(r *redating, b *Batch) { r.move(&b.FailureToldAt) })
}
