// Package notifications serves the routes for subscriptions and delivery settings.
package notifications

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/gorilla/mux"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/channel"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/secrets"
)

// Handlers serves the notification routes.
type Handlers struct {
	*handler.Base
	Notifier Notifier       // nil if the node cannot send
	Secrets  secrets.Sealer // encrypts the mail password; may be nil
}

// Notifier sends notifications.
type Notifier interface {
	// Test sends a test notification.
	Test(ctx context.Context, address, user string, language message.Language) error
}

// List lists the subscriptions of the caller and of projects. An administrator sees those of all
// users.
func (s *Handlers) List(w http.ResponseWriter, r *http.Request) error {
	view := s.View(r)
	caller := handler.CallerOf(r)
	out := api.Notifications{Subscriptions: []api.Subscription{}}
	for x := range view.Subscriptions() {
		if mine := ownSubscription(caller, x); mine || (x.Project != "" && !view.HidesProject(x.Project)) {
			out.Subscriptions = append(out.Subscriptions, subscription(view, x, mine))
		}
	}
	slices.SortStableFunc(out.Subscriptions, func(a, b api.Subscription) int { return a.CreatedAt.Compare(b.CreatedAt) })
	d := view.Delivery()
	out.Delivery = api.Delivery{MailServer: withoutUser(d.MailServer), MailFrom: d.MailFrom, Address: d.Address}
	return handler.Answer(w, http.StatusOK, out)
}

func ownSubscription(c handler.Caller, x *fsm.Subscription) bool {
	return x.User == c.User || c.Role.Allows(fsm.Admin)
}

func subscription(v fsm.View, x *fsm.Subscription, mine bool) api.Subscription {
	out := api.Subscription{
		ID: x.ID, User: x.User, Project: x.Project, URL: channel.Short(x.URL), On: append([]fsm.Event{}, x.On...), Machines: x.Machines, Language: x.Language,
		CreatedAt: x.CreatedAt, ProblemAt: api.TimeOrNull(x.ProblemAt),
	}
	if mine {
		out.URL = x.URL
		out.Problem = x.Problem
		out.Warnings = present.WarnNotify(v, x.URL)
	}
	return out
}

// withoutUser removes the user name and password from a URL.
func withoutUser(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	u.User = nil
	return u.String()
}

func (s *Handlers) Subscribe(w http.ResponseWriter, r *http.Request, q api.SubscriptionRequest) error {
	if _, err := channel.Parse(q.URL); err != nil {
		return invalid(err)
	}
	for _, e := range q.On {
		if !slices.Contains(fsm.Events(), e) {
			return api.NewError(http.StatusUnprocessableEntity, message.New("api.event_unknown", "event", message.Clip(string(e), 50), "events", fsm.Events()))
		}
	}
	if err := handler.CheckText("project", q.Project, 256); err != nil {
		return err
	}
	key, err := handler.RequestKey(r)
	if err != nil {
		return err
	}
	caller := handler.CallerOf(r)
	id := sha256.Sum256([]byte(caller.User + "\x00" + key)) // a repeated request gets the same ID
	x := fsm.Subscription{
		ID: hex.EncodeToString(id[:4]), User: caller.User, Project: q.Project, URL: q.URL, On: q.On, Language: string(language(r, q.Language)),
		Machines: q.Project == "" && caller.Role.Allows(fsm.Admin),
	}
	w.Header().Set(api.HeaderKey, key)
	if _, err := s.Propose(w, r, fsm.Entry{By: caller.User, At: time.Now(), Key: key, Command: &fsm.Subscribe{Subscription: x}}); err != nil {
		return err
	}
	if stored := s.Cluster.State().View().Subscription(x.ID); stored != nil {
		x = *stored
	}
	return handler.Answer(w, http.StatusCreated, subscription(s.View(r), &x, true))
}

// invalid returns the error for an invalid user-supplied address.
func invalid(err error) error { return api.NewError(http.StatusUnprocessableEntity, message.Of(err)) }

// language returns the chosen language, or else the browser's.
func language(r *http.Request, chosen string) message.Language {
	if strings.HasPrefix(strings.ToLower(strings.TrimSpace(cmp.Or(chosen, r.Header.Get("Accept-Language")))), "ko") {
		return message.Korean
	}
	return message.English
}

// theirSubscription returns the requested subscription if the caller may change it.
func (s *Handlers) theirSubscription(r *http.Request, id string) (*fsm.Subscription, error) {
	x := s.Cluster.State().View().Subscription(id)
	if x == nil || !ownSubscription(handler.CallerOf(r), x) {
		return nil, api.NewError(http.StatusNotFound, message.New("state.subscription_not_found", "id", message.Clip(id, 50)))
	}
	return x, nil
}

func (s *Handlers) Unsubscribe(w http.ResponseWriter, r *http.Request) error {
	x, err := s.theirSubscription(r, mux.Vars(r)["subscription"])
	if err != nil {
		return err
	}
	if _, err := s.Commit(w, r, &fsm.Unsubscribe{ID: x.ID}); err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, api.MessageAnswer{})
}

func (s *Handlers) Test(w http.ResponseWriter, r *http.Request, q api.NotificationTest) error {
	address := q.URL
	chosen := ""
	if q.ID != "" {
		x, err := s.theirSubscription(r, q.ID)
		if err != nil {
			return err
		}
		address = x.URL
		chosen = x.Language
	}
	if _, err := channel.Parse(address); err != nil {
		return invalid(err)
	}
	if s.Notifier == nil {
		return api.NewError(http.StatusNotImplemented, message.New("api.cannot_notify"))
	}
	if err := s.Notifier.Test(r.Context(), address, handler.CallerOf(r).User, language(r, chosen)); err != nil {
		return api.NewError(http.StatusBadGateway, message.New("api.notification_failed", "problem", message.Of(err)))
	}
	return handler.Answer(w, http.StatusOK, api.MessageAnswer{})
}

func (s *Handlers) PatchDelivery(w http.ResponseWriter, r *http.Request, q api.DeliveryPatch) error {
	for _, x := range []struct {
		text  *string
		check func(string) error
	}{{q.MailServer, channel.MailServer}, {q.MailFrom, channel.MailAddress}, {q.Address, webAddress}} {
		if x.text != nil && *x.text != "" {
			if err := x.check(*x.text); err != nil {
				return invalid(err)
			}
		}
	}
	change := &fsm.SetDelivery{MailServer: q.MailServer, MailFrom: q.MailFrom, Address: q.Address}
	if err := s.sealMailPassword(change); err != nil {
		return err
	}
	if _, err := s.Commit(w, r, change); err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, api.MessageAnswer{})
}

// sealMailPassword keeps the password out of the log.
func (s *Handlers) sealMailPassword(c *fsm.SetDelivery) (err error) {
	if c.MailServer == nil {
		return nil
	}
	server, password := channel.CutPassword(*c.MailServer)
	if password == "" {
		return nil
	}
	if s.Secrets == nil {
		return handler.Unavailable(message.New("api.no_secrets"))
	}
	c.MailServer = &server
	if c.MailPassword, err = s.Secrets.Seal(fsm.MailPassword(), password); err == nil && len(c.MailPassword) == 0 {
		return handler.Unavailable(message.New("state.secret_unsealed"))
	}
	return err
}

func webAddress(text string) error {
	u, err := url.Parse(text)
	isWeb := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	if !isWeb || u.Hostname() == "" || u.User != nil || u.RawQuery != "" {
		return message.Err("api.address_invalid")
	}
	return nil
}
