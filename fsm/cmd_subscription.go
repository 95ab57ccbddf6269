package fsm

import (
	"iter"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Event is a kind of event that users can be notified of.
type Event string

// Values of Event. EventEach is not an event: it requests a separate notification for every run of
// a sweep.
const (
	// EventEnded is the end of a run or of an entire sweep, including failures.
	EventEnded Event = "ended"
	// EventFailed is a run that failed, or that is held because machines were lost while running
	// it.
	EventFailed Event = "failed"
	// EventIdle is a run that holds a GPU and does not use it.
	EventIdle Event = "idle"
	// EventStalled is a run that has stopped making progress.
	EventStalled Event = "stalled"
	// EventStartedOver is a run that lost its progress when it was resumed. It is not among Events,
	// because it goes to owners who are notified of EventFailed.
	EventStartedOver Event = "started-over"
	// EventLost is a machine that is unreachable.
	EventLost Event = "lost"
	// EventStorage is a machine with a StorageProblem. Only administrators are notified of it.
	EventStorage Event = "storage"
	EventEach    Event = "each"
)

// Events returns the events that users can subscribe to, in documentation order.
func Events() []Event {
	return []Event{EventEnded, EventFailed, EventIdle, EventStalled, EventLost, EventStorage, EventEach}
}

// wanted reports whether a subscriber to the events in on is notified of e. A list without events
// means all events.
func (e Event) wanted(on []Event) bool {
	named := false
	for _, o := range on {
		if o == e || (o == EventEnded && e == EventFailed) {
			return true
		}
		named = named || o != EventEach
	}
	return !named
}

// Subscription is a user's request to be notified of events at an address.
type Subscription struct {
	ID   string `json:"id"`
	User string `json:"user"`
	// Project subscribes to all runs of a project, regardless of who submitted them. If it is
	// empty, the subscription covers the user's own runs.
	Project string `json:"project,omitempty"`
	// URL is a notification address in the syntax of package channel. It contains secrets.
	URL string  `json:"url"`
	On  []Event `json:"on,omitempty"`
	// Machines subscribes to storage problems, and to every unreachable machine, not only those
	// with the user's runs.
	Machines  bool      `json:"machines,omitempty"`
	Language  string    `json:"language,omitempty"`
	CreatedAt time.Time `json:"created_at"`
	// Problem is why the last delivery failed, at ProblemAt. A successful delivery clears it.
	Problem   string    `json:"problem,omitempty"`
	ProblemAt time.Time `json:"problem_at,omitzero"`
}

// MaxSubscriptions is the maximum number of subscriptions per user.
const MaxSubscriptions = 50

// Subscribe adds a subscription, or updates the one with the same ID.
type Subscribe struct {
	Subscription Subscription `json:"subscription"`
}

// Kind implements Command.
func (*Subscribe) Kind() string { return "subscribe" }

func (c *Subscribe) apply(t *tx) Result {
	s := c.Subscription
	if s.ID == "" || s.User == "" || s.URL == "" {
		return refuse(Invalid, message.New("state.subscription_incomplete"))
	}
	if t.view().Removed(s.User) {
		return refuse(Forbidden, ownerRemoved(s.User))
	}
	theirs := 0
	for other := range t.view().Subscriptions() {
		if other.User == s.User && other.ID != s.ID {
			theirs++
		}
	}
	if theirs >= MaxSubscriptions {
		return refuse(Conflict, message.New("state.too_many_subscriptions", "most", MaxSubscriptions))
	}
	s.CreatedAt = t.now
	s.Problem = ""
	s.ProblemAt = time.Time{}
	if old := t.view().Subscription(s.ID); old != nil {
		s.CreatedAt = old.CreatedAt
	}
	t.put(&s)
	return ok()
}

// Unsubscribe removes a subscription and drops its unsent notifications.
type Unsubscribe struct {
	ID string `json:"id"`
}

// Kind implements Command.
func (*Unsubscribe) Kind() string { return "unsubscribe" }

func (c *Unsubscribe) apply(t *tx) Result {
	s := t.view().Subscription(c.ID)
	if s == nil {
		return refuse(NotFound, message.New("state.subscription_not_found", "id", c.ID))
	}
	for _, n := range slices.Collect(t.view().Notifications()) {
		if n.Subscription == s.ID {
			t.drop(n)
		}
	}
	t.drop(s)
	return ok()
}

// Delivery holds the cluster's settings for sending notifications. An administrator sets it.
type Delivery struct {
	// MailServer is smtp://USER:PASSWORD@HOST:PORT, without the password once that is sealed as
	// MailPassword. MailFrom is the sender's address.
	MailServer string `json:"mail_server,omitempty"`
	MailFrom   string `json:"mail_from,omitempty"`
	// Address is the URL of the cluster's web UI, for links in notifications.
	Address string `json:"address,omitempty"`
	// MailIndex is the log index of the entry that set MailServer, or 0 if that was before
	// Version7.
	MailIndex uint64 `json:"mail_index,omitempty"`
}

// SetDelivery changes how notifications are sent. Nil fields are left unchanged.
type SetDelivery struct {
	MailServer *string `json:"mail_server,omitempty"`
	MailFrom   *string `json:"mail_from,omitempty"`
	Address    *string `json:"address,omitempty"`
	// MailPassword belongs to MailServer. Both change in one entry, so that no server is ever sent
	// another server's password.
	MailPassword []SealedCopy `json:"mail_password,omitempty" since:"7"`
}

// Kind implements Command.
func (*SetDelivery) Kind() string { return "delivery" }

func (c *SetDelivery) apply(t *tx) Result {
	if c.MailServer != nil && t.meta.version() >= Version7 {
		if r := t.setMailServer(*c.MailServer, c.MailPassword); r.Refused() {
			return r
		}
	}
	d := &t.meta.Delivery
	for _, change := range []struct{ field, to *string }{{&d.MailServer, c.MailServer}, {&d.MailFrom, c.MailFrom}, {&d.Address, c.Address}} {
		if change.to != nil {
			*change.field = *change.to
		}
	}
	return ok()
}

// Subscriptions iterates over all subscriptions in ID order.
func (v View) Subscriptions() iter.Seq[*Subscription] { return values(v.subscriptions.all()) }

// Subscription returns a subscription by ID, or nil if there is none.
func (v View) Subscription(id string) *Subscription { return v.subscriptions.get(id) }

// Delivery returns the settings for sending notifications.
func (v View) Delivery() Delivery { return v.meta.Delivery }

// describeNotification returns the audit message for a notification command. It never names a
// channel, because the URL is a secret.
func (t *tx) describeNotification(c Command, r Result) message.Message {
	switch c := c.(type) {
	case *Subscribe:
		return message.New("state.audit_subscribe", "user", c.Subscription.User)
	case *Unsubscribe:
		return message.New("state.audit_unsubscribe")
	case *SetDelivery:
		return message.New("state.audit_delivery")
	case *EndNotification:
		return r.Message
	}
	return message.Message{}
}
