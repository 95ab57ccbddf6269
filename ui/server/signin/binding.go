package signin

import (
	"cmp"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// userFor returns the user and role of an account, and binds the account at its first login. The
// account's name at the provider only suggests a name for a new user, because the account's owner
// can choose it.
func (s *Handlers) userFor(w http.ResponseWriter, r *http.Request, p *fsm.IdentityProvider, k known) (string, fsm.Role, error) {
	view := s.Cluster.State().View()
	user := view.PersonOf(k.identity())
	bound := user != nil
	if announced := view.PersonAnnounced(k.as()); !bound && announced != nil && sameAddress(announced.SignsInAs, k.email) {
		user = announced
	}
	role := k.admitted(p, user)
	switch {
	case role == "":
		return "", "", api.NewError(http.StatusForbidden, message.New("api.not_admitted", "account", k.called()), k.admissionHint(p))
	case user != nil && user.Blocked:
		return "", "", api.NewError(http.StatusForbidden, message.New("api.user_blocked", "user", user.Name), message.New("api.ask_unblock", "user", user.Name))
	case bound:
		return user.Name, role, nil
	case user == nil:
		name, err := k.newName(view)
		if err != nil {
			return "", "", err
		}
		user = &fsm.Person{Name: name}
	}
	_, err := s.Propose(w, r, fsm.Entry{By: user.Name, At: time.Now(), Command: &fsm.SignIn{Name: user.Name, Subject: k.identity(), As: k.as()}})
	return user.Name, role, err
}

// admitted returns the role of the first matching rule, or "". user is the user that the account is
// bound to or was announced for, or nil.
func (k known) admitted(p *fsm.IdentityProvider, user *fsm.Person) fsm.Role {
	for _, a := range p.Admit {
		if k.matches(a.Who, user) {
			return a.Role
		}
	}
	return ""
}

func (k known) matches(who string, user *fsm.Person) bool {
	if group, is := strings.CutPrefix(who, "group:"); is {
		return slices.Contains(k.groups, strings.TrimPrefix(group, "/"))
	}
	if domain, is := strings.CutPrefix(who, "@"); is {
		_, own, _ := strings.Cut(k.email, "@")
		return sameAddress(own, domain)
	}
	if strings.Contains(who, "@") {
		return sameAddress(k.email, who)
	}
	return who == "*" || (user != nil && strings.EqualFold(who, user.Name))
}

// sameAddress compares email addresses or domains case-insensitively. Comparing the lengths
// prevents the Kelvin sign and the long s from matching k and s.
func sameAddress(a, b string) bool { return a != "" && len(a) == len(b) && strings.EqualFold(a, b) }

// admissionHint returns a hint for an account that no rule admits.
func (k known) admissionHint(p *fsm.IdentityProvider) message.Message {
	for _, a := range p.Admit {
		if usual().MatchString(a.Who) && strings.EqualFold(a.Who, k.name) {
			return k.bindingHint(a.Who)
		}
	}
	trusted := k
	trusted.email = k.unverified
	switch {
	case k.unverified != "" && trusted.admitted(p, nil) != "":
		return message.New("api.email_unverified")
	case k.groupsOmitted && slices.ContainsFunc(p.Admit, isGroupRule):
		return message.New("api.groups_overage")
	case k.email+k.unverified == "" && slices.ContainsFunc(p.Admit, isAddressRule):
		return message.New("api.email_missing")
	}
	return message.New("api.ask_admission")
}

func isGroupRule(a fsm.Admission) bool { return strings.HasPrefix(a.Who, "group:") }

func isAddressRule(a fsm.Admission) bool { return !isGroupRule(a) && strings.Contains(a.Who, "@") }

// isUserRule reports whether a admits the user of that name.
func isUserRule(a fsm.Admission) bool { return a.Who != "*" && !isGroupRule(a) && !isAddressRule(a) }

// ownRule returns the role of the rule that names user, or "". p may be nil.
func ownRule(p *fsm.IdentityProvider, user string) fsm.Role {
	if p == nil {
		return ""
	}
	for _, a := range p.Admit {
		if isUserRule(a) && strings.EqualFold(a.Who, user) {
			return a.Role
		}
	}
	return ""
}

// hasIdentity reports whether p is bound to an account at the identity provider, or will be at
// their first sign-in. p may be nil.
func hasIdentity(p *fsm.Person) bool { return p != nil && (p.Subject != "" || p.SignsInAs != "") }

// bindingHint returns the command with which an administrator binds the account to a user.
func (k known) bindingHint(user string) message.Message {
	command := "cvlab user bind " + cmdline.ShellWord(user) + " " + cmdline.ShellWord(k.subject)
	if strings.HasPrefix(k.subject, "-") { // Entra ID's subjects are base64url
		command = "cvlab user bind -- " + cmdline.ShellWord(user) + " " + cmdline.ShellWord(k.subject)
	}
	if k.email != "" {
		command = "cvlab user sign-in " + cmdline.ShellWord(user) + " " + cmdline.ShellWord(k.email)
	}
	return message.New("api.ask_binding", "command", command)
}

// usual matches valid Unix user names.
var usual = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-z_][a-z0-9_.-]{0,31}$`) })

// newName returns the name under which an unknown account may register.
func (k known) newName(v fsm.View) (string, error) {
	name, _, _ := strings.Cut(strings.ToLower(k.name), "@")
	var why message.Message
	switch announced := v.PersonAnnounced([]string{k.name}); {
	case announced != nil: // probably that user, but a name proves nothing
		name = announced.Name
		why = message.New("api.name_no_proof", "account", message.Clip(k.name, 64))
	case !usual().MatchString(name) || name == adminUser || !account.ValidName(name) || name == "root":
		name = "NAME"
		why = message.New("api.name_unusable", "name", message.Clip(k.name, 64))
	case v.NameTaken(name):
		why = message.New("api.name_taken", "user", name)
	default:
		return name, nil
	}
	return "", api.NewError(http.StatusForbidden, why, k.bindingHint(name))
}

// maxSubject is the maximum subject length in OpenID Connect. It also suffices for an email
// address.
const maxSubject = 255

// bindingOf validates the part of a request that binds or unbinds a user, and adds it to c.
func bindingOf(v fsm.View, p api.RolePatch, c *fsm.SetPerson) error {
	switch {
	case p.Subject != nil && p.SignsInAs != nil:
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.subject_and_address"))
	case p.SignsInAs != nil && *p.SignsInAs != "":
		if !strings.Contains(*p.SignsInAs, "@") {
			return api.NewError(http.StatusUnprocessableEntity, message.New("api.name_no_proof", "account", message.Clip(*p.SignsInAs, 64)), message.New("api.bind_by_address", "user", c.Name))
		}
		c.SignsInAs = p.SignsInAs
		return cmp.Or(handler.CheckText("user", c.Name, 64), handler.CheckText("signs_in_as", *p.SignsInAs, maxSubject))
	case p.Subject != nil && *p.Subject != "":
		if v.IdentityProvider() == nil {
			return api.NewError(http.StatusConflict, message.New("api.no_provider"), message.Plain("cvlab cluster sign-in set"))
		}
		c.Subject = fsm.Identity(v.IdentityProvider().Issuer, *p.Subject)
		return cmp.Or(handler.CheckText("user", c.Name, 64), handler.CheckText("subject", *p.Subject, maxSubject))
	case p.Subject != nil || p.SignsInAs != nil:
		c.SignsInAs = new("")
	}
	return nil
}

// signOutUnbound revokes the sessions that a user opened with an account they are no longer bound
// to.
func (s *Users) signOutUnbound(w http.ResponseWriter, r *http.Request, before fsm.View, name string) error {
	after := s.Cluster.State().View()
	if was, is := before.Person(name), after.Person(name); is.Subject != "" && was != nil && was.Subject == is.Subject {
		return nil
	}
	for a := range after.SessionsFrom(fsm.FromProvider) {
		if a.User != name {
			continue
		}
		if err := s.followUp(w, r, &fsm.Revoke{ID: a.ID}); err != nil {
			return err
		}
	}
	return nil
}
