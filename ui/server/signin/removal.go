package signin

import (
	"net/http"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// PreviewRemoval returns what RemoveUser would do.
func (s *Users) PreviewRemoval(w http.ResponseWriter, r *http.Request) error {
	name := handler.PathValue(r, "name")
	view := s.Cluster.State().View()
	if !view.Mentions(name) {
		return api.NewError(http.StatusNotFound, message.New("state.user_not_found", "user", name))
	}
	if err := s.keepAnAdmin(r, view, name); err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, removalOf(view, name, s.Cluster.Now()))
}

// RemoveUser revokes a user's access, ends their shells, subscriptions and reservations, and holds
// their pending experiments. Running experiments continue, and the response lists them.
func (s *Users) RemoveUser(w http.ResponseWriter, r *http.Request) error {
	name := handler.PathValue(r, "name")
	_ = s.CatchUpWithLeader(r.Context()) // a lagging replica must not block the removal
	before := s.Cluster.State().View()
	if err := s.keepAnAdmin(r, before, name); err != nil {
		return err
	}
	transfer := &fsm.Transfer{From: name, To: *handler.NFC(new(r.URL.Query().Get("give_to")))}
	gives := r.URL.Query().Has("give_to")
	if why := transfer.Refusal(before); gives && !why.IsZero() {
		return api.NewError(http.StatusUnprocessableEntity, why, message.Plain("cvlab user list"))
	}
	_, err := s.Commit(w, r, &fsm.SetRole{User: name})
	if err == nil && gives {
		_, err = s.Propose(w, r, fsm.Entry{By: handler.CallerOf(r).User, At: time.Now(), Command: transfer})
	}
	if err != nil {
		return err
	}
	// An experiment may have started or ended in the meantime.
	removal, after := removalOf(before, name, s.Cluster.Now()), removalOf(s.Cluster.State().View(), name, s.Cluster.Now())
	removal.Running = after.Running
	removal.CancelCommand = after.CancelCommand
	out := api.MessageAnswer{Removal: removal}
	out.Message = out.Codes.Say("message", describeRemoval(name, removal, transfer.To))
	return handler.Answer(w, http.StatusOK, out)
}

// removalOf returns what removing a user from v does.
func removalOf(v fsm.View, name string, now time.Time) *api.UserRemoval {
	activity := v.ActivityOf(name, now)
	held := credentialsByUser(v, now)[name]
	x := &api.UserRemoval{
		Shells: api.NonNil(activity.Shells), Held: api.NonNil(activity.Pending), Running: api.NonNil(activity.Running),
		Subscriptions: len(activity.Subscriptions), Reservations: api.NonNil(activity.Reservations),
		Tokens: held.tokens + len(held.invitations), Sessions: held.sessions, Blocked: hasIdentity(v.Person(name)), Machines: held.machines,
		Owned: ownedBy(v, name),
	}
	for secret := range v.Secrets() {
		if secret.User == name {
			x.Secrets++
		}
	}
	if len(x.Running) > 0 {
		x.CancelCommand = "cvlab cancel " + handler.FormatIDs(x.Running)
	}
	return x
}

func describeRemoval(name string, x *api.UserRemoval, recipient string) message.Message {
	said := []message.Message{message.New("api.user_removed", "user", name)}
	if len(x.Shells) > 0 {
		said = append(said, message.New("api.removal_shells", "experiments", handler.FormatIDs(x.Shells)))
	}
	if x.Subscriptions > 0 {
		said = append(said, message.New("api.removal_subscriptions", "count", x.Subscriptions))
	}
	if len(x.Reservations) > 0 {
		said = append(said, message.New("api.removal_reservations", "reservations", x.Reservations))
	}
	if len(x.Held) > 0 {
		said = append(said, message.New("api.removal_held", "experiments", handler.FormatIDs(x.Held)))
	}
	if len(x.Machines) > 0 {
		said = append(said, message.New("api.removal_machines", "user", name, "machines", x.Machines))
	}
	if x.Owned != nil {
		said = append(said, describeOwned(name, x.Owned, recipient)...)
	}
	if len(x.Running) > 0 {
		said = append(said, message.New("api.removal_running", "experiments", handler.FormatIDs(x.Running), "command", x.CancelCommand))
	}
	return message.All(said)
}
