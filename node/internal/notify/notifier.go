// Package notify tells people what has become of their runs, that a GPU is held idle, and that a machine is lost. What is to be told stands in
// the replicated state; the leader sends it and commits that it has arrived, so a new leader goes on with the rest. DESIGN.md says why.
package notify

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
)

// Cluster is what the leader needs of its machine's part in the cluster.
type Cluster interface {
	Lead(ctx context.Context, fn func(ctx context.Context, term uint64) error) error
	State() *fsm.State
	Propose(ctx context.Context, e fsm.Entry) (fsm.Result, error)
}

// Options are what New needs.
type Options struct {
	Cluster Cluster
	// Health gives the freshest report of each machine, by its ID.
	Health func() map[string]sched.Health
	// Open gives the value of a secret, or an error if this machine has no copy.
	Open func(*fsm.Secret) (string, error)
	// Self is this machine's ID.
	Self   string
	Logger *slog.Logger
	// Allow says to which addresses connections may go; default: all but those of the machine itself and of clouds' services. Only tests have
	// another one, for servers of their own.
	Allow func(netip.Addr) bool
}

// Notifier sends notifications while its machine leads.
type Notifier struct {
	o       Options
	courier *courier
}

// New makes a Notifier; it sends nothing before Run.
func New(o Options) *Notifier {
	return &Notifier{o: o, courier: newCourier(o.Allow, o.Open)}
}

// Run blocks until ctx ends.
func (n *Notifier) Run(ctx context.Context) error {
	return n.o.Cluster.Lead(ctx, func(ctx context.Context, _ uint64) error {
		g, ctx := errgroup.WithContext(ctx)
		g.Go(func() error { return n.deliver(ctx) })
		g.Go(func() error { return n.watch(ctx) })
		if err := g.Wait(); !errors.Is(err, context.Canceled) {
			return err
		}
		return nil
	})
}

const (
	// atOnce is how many notifications are sent at a time.
	atOnce = 8
	// afterRefusal is how long a channel rests when the state could not be changed.
	afterRefusal = 10 * time.Second
	// lookAgain is how long the leader waits at most before it looks what is due.
	lookAgain = time.Hour
)

// deliver sends what is due. To each channel goes one notification after the other, so a channel that does not answer holds up only itself.
func (n *Notifier) deliver(ctx context.Context) error {
	var sending errgroup.Group
	sending.SetLimit(atOnce)
	defer sending.Wait() //nolint:errcheck // what fails is tried again
	busy, done := map[string]bool{}, make(chan string, atOnce)
	for {
		changed := n.o.Cluster.State().Changed()
		view, now, wait := n.o.Cluster.State().View(), time.Now(), lookAgain
		for _, x := range due(view, busy) {
			if left := x.DueAt().Sub(now); left > 0 {
				wait = min(wait, left)
				continue
			}
			if len(busy) == atOnce {
				break // it is looked again when one is done
			}
			busy[x.Channel()] = true
			sending.Go(func() error {
				n.try(ctx, x)
				done <- x.Channel()
				return nil
			})
		}
		timer := time.NewTimer(wait)
		select {
		case <-ctx.Done():
		case channel := <-done:
			delete(busy, channel)
		case <-changed:
		case <-timer.C:
		}
		timer.Stop()
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// due gives the next notification of each channel that is not busy: the one that was begun, or else the one that still collects events.
func due(v fsm.View, busy map[string]bool) []*fsm.Notification {
	var next []*fsm.Notification
	seen := map[string]bool{}
	for x := range v.Notifications() {
		if !busy[x.Channel()] && !seen[x.Channel()] {
			seen[x.Channel()] = true
			next = append(next, x)
		}
	}
	return next
}

// try sends a notification once and commits how it went. If this machine stops leading in between, the next leader sends it again under the
// same ID.
func (n *Notifier) try(ctx context.Context, x *fsm.Notification) {
	if x.BegunAt.IsZero() {
		if !n.commit(ctx, &fsm.BeginNotification{Number: x.Number}) {
			return
		}
	}
	view := n.o.Cluster.State().View()
	x = view.Notification(x.Number)
	if x == nil {
		return // its subscription was removed
	}
	err := n.send(ctx, view, x)
	if ctx.Err() != nil {
		return
	}
	problem := ""
	if err != nil {
		problem = message.Clip(err.Error(), 500)
		n.o.Logger.WarnContext(ctx, "could not deliver a notification", "id", x.ID(), "user", x.User, "try", x.Tries+1, "error", err)
	}
	n.commit(ctx, &fsm.EndNotification{Number: x.Number, Problem: problem})
}

func (n *Notifier) send(ctx context.Context, v fsm.View, x *fsm.Notification) error {
	if len(x.Happened) == 0 {
		return nil // the end of a sweep was to be told and replaced all there was
	}
	address, language := x.URL, message.English
	for s := range v.Subscriptions() {
		if s.ID == x.Subscription {
			address, language = s.URL, message.Language(s.Language)
			break
		}
		if address != "" && s.User == x.User {
			language = message.Language(s.Language)
		}
	}
	w := writer{view: v, language: language, address: Address(v, n.o.Self)}
	return n.courier.send(ctx, address, v, w.compose(x))
}

// Test sends a notification that says nothing but that it arrives.
func (n *Notifier) Test(ctx context.Context, address, user string, language message.Language) error {
	v := n.o.Cluster.State().View()
	w := writer{view: v, language: language, address: Address(v, n.o.Self)}
	_, name, _ := v.Cluster()
	c := Content{ID: "test-" + time.Now().UTC().Format("20060102T150405.000000000"), Cluster: name, URL: w.address}
	c.Title, c.Text = w.say("notify.title_test", "cluster", name), w.say("notify.test", "user", user)
	c.Events = []Event{{Event: "test", Title: c.Title, Text: c.Text, User: user}}
	return n.courier.send(ctx, address, v, c)
}

// Address is where people open the cluster's pages: what an administrator has set, or this machine's own port.
func Address(v fsm.View, self string) string {
	if set := v.Delivery().Address; set != "" {
		return set
	}
	if node := v.Node(self); node != nil && node.HTTP != "" {
		return "https://" + node.HTTP
	}
	return ""
}

// commit reports whether a command was taken. One that was not is proposed again when the notification is due again.
func (n *Notifier) commit(ctx context.Context, c fsm.Command) bool {
	r, err := n.o.Cluster.Propose(ctx, fsm.Entry{By: n.o.Self, Command: c})
	switch {
	case err != nil && ctx.Err() == nil:
		n.o.Logger.WarnContext(ctx, "could not store the state of a notification", "command", c.Kind(), "error", err)
	case err == nil && r.Refused():
		n.o.Logger.DebugContext(ctx, "refused", "command", c.Kind(), "why", r.Message)
	}
	if err != nil {
		_ = backoff.Sleep(ctx, afterRefusal) // else it would be sent again and again while nothing can be stored
	}
	return err == nil && !r.Refused()
}
