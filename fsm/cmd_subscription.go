package fsm

import (
	"iter"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Event is something of which people may be told.
type Event string

// The events. EventEach is none: it has every run of a sweep told by itself.
const (
	// EventEnded is the end of a run or of a whole sweep, also a bad one.
	EventEnded Event = "ended"
	// EventFailed is a run that failed, or that waits for a person because machines were lost under it.
	EventFailed Event = "failed"
	// EventIdle is a run that holds a GPU and does not use it.
	EventIdle Event = "idle"
	// EventLost is a machine that does not answer.
	EventLost Event = "lost"
	EventEach Event = "each"
)

// Events lists what people may ask for, in the order in which they read about it.
func Events() []Event { return []Event{EventEnded, EventFailed, EventIdle, EventLost, EventEach} }

// wanted says whether somebody who asked for these events is told of one; who names none wants all of them.
func (e Event) wanted(on []Event) bool {
	named := false
	for _, o := range on {
		if o == e || o == EventEnded && e == EventFailed {
			return true
		}
		named = named || o != EventEach
	}
	return !named
}

// Subscription is where somebody wants to be told of events.
type Subscription struct {
	ID   string `json:"id"`
	User string `json:"user"`
	// Project has it told of all runs of a project, whoever submitted them; without one it is told of the user's own.
	Project string `json:"project,omitempty"`
	// URL is a notification channel, as package channel reads it. It has secrets.
	URL string  `json:"url"`
	On  []Event `json:"on,omitempty"`
	// Machines has it told of every lost machine, not only of those with runs of the user's.
	Machines  bool      `json:"machines,omitempty"`
	Language  string    `json:"language,omitempty"`
	CreatedAt time.Time `json:"created_at"`
	// Problem is why the last notification was given up, at ProblemAt; a delivered one clears it.
	Problem   string    `json:"problem,omitempty"`
	ProblemAt time.Time `json:"problem_at,omitzero"`
}

// MaxSubscriptions is how many one user may have.
const MaxSubscriptions = 50

// Subscribe adds a subscription, or changes the one with its ID.
type Subscribe struct {
	Subscription Subscription `json:"subscription"`
}

// Kind implements Command.
func (*Subscribe) Kind() string { return "subscribe" }

func (*Subscribe) since() int { return VersionOfNotifications }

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
	s.CreatedAt, s.Problem, s.ProblemAt = t.now, "", time.Time{}
	if old := t.view().Subscription(s.ID); old != nil {
		s.CreatedAt = old.CreatedAt
	}
	t.put(&s)
	return ok()
}

// Unsubscribe removes a subscription; what it was still to be told is dropped.
type Unsubscribe struct {
	ID string `json:"id"`
}

// Kind implements Command.
func (*Unsubscribe) Kind() string { return "unsubscribe" }

func (*Unsubscribe) since() int { return VersionOfNotifications }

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

// Delivery is how the cluster's notifications are sent. An administrator sets it.
type Delivery struct {
	// MailServer is smtp://USER:PASSWORD@HOST:PORT, without the password once that is sealed as MailPassword. MailFrom is the sender's address.
	MailServer string `json:"mail_server,omitempty"`
	MailFrom   string `json:"mail_from,omitempty"`
	// Address is where people open the cluster's pages, for the links in notifications.
	Address string `json:"address,omitempty"`
	// MailIndex is that of the entry that has set MailServer, 0 if that was before VersionOfSealedMail.
	MailIndex uint64 `json:"mail_index,omitempty"`
}

// SetDelivery changes how notifications are sent; nil means unchanged.
type SetDelivery struct {
	MailServer *string `json:"mail_server,omitempty"`
	MailFrom   *string `json:"mail_from,omitempty"`
	Address    *string `json:"address,omitempty"`
	// MailPassword belongs to MailServer. They change in one entry, so that no server is ever sent the password of another.
	MailPassword []SealedCopy `json:"mail_password,omitempty" since:"7"`
}

// Kind implements Command.
func (*SetDelivery) Kind() string { return "delivery" }

func (*SetDelivery) since() int { return VersionOfNotifications }

func (c *SetDelivery) apply(t *tx) Result {
	if c.MailServer != nil && t.meta.version() >= VersionOfSealedMail {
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

// Subscriptions walks all subscriptions in the order of their IDs.
func (v View) Subscriptions() iter.Seq[*Subscription] { return values(v.subscriptions.all()) }

// Subscription gives one by its ID, nil if there is none.
func (v View) Subscription(id string) *Subscription { return v.subscriptions.get(id) }

// Delivery is how notifications are sent.
func (v View) Delivery() Delivery { return v.meta.Delivery }

// notificationDeed never names a channel: its URL is a secret.
func (t *tx) notificationDeed(c Command, r Result) message.Message {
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
