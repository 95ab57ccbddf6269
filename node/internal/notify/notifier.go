// Package notify notifies users of the outcome of their runs, of GPUs that are held idle, and of
// offline machines. Pending notifications are stored in the replicated state. The leader sends each
// one and commits its delivery, so a new leader continues with the rest. See DESIGN.md for the
// rationale.
package notify

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
)

// Cluster is the part of the local cluster member that the notifier uses.
type Cluster interface {
	Lead(ctx context.Context, fn func(ctx context.Context, term uint64) error) error
	State() *fsm.State
	Propose(ctx context.Context, e fsm.Entry) (fsm.Result, error)
}

// Options configures a Notifier.
type Options struct {
	Cluster Cluster
	// Health returns the latest report of each machine, by ID.
	Health func() map[string]sched.Health
	// Open returns the value of a secret, or an error if this machine has no copy.
	Open func(*fsm.Secret) (string, error)
	// Self is this machine's ID.
	Self string
	// URL returns the URL of this machine's web UI, or "". It may be nil.
	URL    func() string
	Logger *slog.Logger
	// Allow reports whether connections to an address are allowed. The default allows all addresses
	// except the machine's own and those of cloud metadata services. Only tests override it, to
	// reach their own servers.
	Allow func(netip.Addr) bool
}

// Notifier sends notifications while its machine is the leader.
type Notifier struct {
	o         Options
	deliverer *deliverer
}

// New returns a Notifier. It sends nothing until Run is called.
func New(o Options) *Notifier {
	return &Notifier{o: o, deliverer: newDeliverer(o.Allow, o.Open)}
}

// Run blocks until ctx is done.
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
	// atOnce is the maximum number of notifications sent concurrently.
	atOnce = 8
	// afterRefusal is how long a channel pauses after a failed state update.
	afterRefusal = 10 * time.Second
	// lookAgain is the longest that the leader waits before checking for due notifications.
	lookAgain = time.Hour
)

// deliver sends the notifications that are due. Each channel gets one notification at a time, so an
// unresponsive channel delays only itself.
func (n *Notifier) deliver(ctx context.Context) error {
	var sending errgroup.Group
	sending.SetLimit(atOnce)
	defer sending.Wait() //nolint:errcheck // what fails is tried again
	busy := map[string]bool{}
	done := make(chan string, atOnce)
	known := map[string]*progress{} // by channel; an entry belongs to its send while the channel is busy
	for {
		changed := n.o.Cluster.State().Changed()
		view := n.o.Cluster.State().View()
		now := time.Now()
		wait := lookAgain
		maps.DeleteFunc(known, func(channel string, p *progress) bool {
			return !busy[channel] && view.Notification(p.number) == nil && now.After(p.notBefore)
		})
		for _, x := range due(view, busy) {
			p := cmp.Or(known[x.Channel()], new(progress))
			if left := max(x.DueAt().Sub(now), p.notBefore.Sub(now)); left > 0 {
				wait = min(wait, left)
				continue
			}
			if len(busy) == atOnce {
				break // checked again when a send finishes
			}
			busy[x.Channel()] = true
			known[x.Channel()] = p
			sending.Go(func() error {
				n.try(ctx, x, p)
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

// due returns the next notification of each channel that is not busy: the one already begun, or
// else the one that is still collecting events.
func due(v fsm.View, busy map[string]bool) []*fsm.Notification {
	var next []*fsm.Notification
	seen := map[string]bool{}
	for x := range v.Notifications() {
		if !busy[x.Channel()] && !seen[x.Channel()] && !isAbandoned(v, x) {
			seen[x.Channel()] = true
			next = append(next, x)
		}
	}
	return next
}

// try sends a notification once and commits the result. If this machine loses leadership in
// between, the next leader resends it with the same ID.
func (n *Notifier) try(ctx context.Context, x *fsm.Notification, p *progress) {
	before := n.o.Cluster.State().View()
	for old := range before.Notifications() {
		if old.Channel() == x.Channel() && isAbandoned(before, old) && !n.commit(ctx, &fsm.EndNotification{Number: old.Number}) {
			return
		}
	}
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
	outcomes := n.send(ctx, view, x, p.skips(x))
	if ctx.Err() != nil {
		return
	}
	retry, err := p.record(x, outcomes, time.Now())
	if err != nil {
		n.o.Logger.WarnContext(ctx, "could not deliver a notification", "id", x.ID(), "user", x.User, "try", x.Tries+1, "retry", retry, "error", err)
	}
	n.commit(ctx, &fsm.EndNotification{Number: x.Number, Problem: problemOf(x, retry, err)})
}

func (n *Notifier) send(ctx context.Context, v fsm.View, x *fsm.Notification, skip func(receiver string) bool) []outcome {
	if len(x.Happened) == 0 {
		return nil // a sweep's end replaced all its events
	}
	address := x.URL
	language := message.English
	for s := range v.Subscriptions() {
		if s.ID == x.Subscription {
			address = s.URL
			language = message.Language(s.Language)
			break
		}
		if address != "" && s.User == x.User {
			language = message.Language(s.Language)
		}
	}
	// Only those who may read a run are notified of it, but they may be others than its owner.
	w := writer{view: v.ForReader(x.User), language: language, address: n.address(v)}
	return n.deliverer.sendEach(ctx, address, v, w.compose(x), skip)
}

// testFor is the timeout of a test notification. Clients wait 15 seconds for its result.
const testFor = 12 * time.Second

// Test sends a test notification to verify delivery.
func (n *Notifier) Test(ctx context.Context, address, user string, language message.Language) error {
	ctx, cancel := context.WithTimeoutCause(ctx, testFor, message.Err("notify.no_response", "limit", testFor))
	defer cancel()
	v := n.o.Cluster.State().View()
	w := writer{view: v, language: language, address: n.address(v)}
	_, name, _ := v.Cluster()
	c := Content{ID: "test-" + time.Now().UTC().Format("20060102T150405.000000000"), Cluster: name, URL: w.address}
	c.Title, c.Text = w.say("notify.title_test", "cluster", name), w.say("notify.test", "user", user)
	c.Events = []Event{{Event: "test", Title: c.Title, Text: c.Text, User: user}}
	return n.deliverer.send(ctx, address, v, c)
}

// address returns the URL of the cluster's web UI: the one that an administrator has set, or else
// this machine's.
func (n *Notifier) address(v fsm.View) string {
	if set := v.Delivery().Address; set != "" {
		return set
	}
	if n.o.URL != nil && n.o.URL() != "" {
		return n.o.URL()
	}
	if node := v.Node(n.o.Self); node != nil && node.HTTP != "" {
		return "https://" + node.HTTP
	}
	return ""
}

// commit reports whether a command was accepted. If not, the command is proposed again when the
// notification is next due.
func (n *Notifier) commit(ctx context.Context, c fsm.Command) bool {
	r, err := n.o.Cluster.Propose(ctx, fsm.Entry{By: n.o.Self, Command: c})
	switch {
	case err != nil && ctx.Err() == nil:
		n.o.Logger.WarnContext(ctx, "could not store the state of a notification", "command", c.Kind(), "error", err)
	case err == nil && r.Refused():
		n.o.Logger.DebugContext(ctx, "refused", "command", c.Kind(), "why", r.Message)
	}
	if err != nil {
		_ = backoff.Sleep(ctx, afterRefusal) // avoid resending in a loop while commits fail
	}
	return err == nil && !r.Refused()
}
