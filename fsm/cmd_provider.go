package fsm

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// IdentityProvider configures sign-in through OpenID Connect, for example with a university
// account.
type IdentityProvider struct {
	Issuer   string `json:"issuer"`
	ClientID string `json:"client_id"`
	// Title is the label of the button on the sign-in page.
	Title string `json:"title,omitempty"`
	// Claim is the claim that holds the user's name. Empty means preferred_username.
	Claim string `json:"claim,omitempty"`
	// Address is the external URL of the web UI, if it is behind a proxy. Empty means the URL that
	// the browser used.
	Address string `json:"address,omitempty"`
	// TrustEmail trusts e-mail addresses that the provider does not mark as verified.
	TrustEmail bool `json:"trust_email,omitempty"`
	// Authorities holds additional CA certificates in PEM format, for a provider whose certificate
	// is not publicly trusted.
	Authorities string `json:"authorities,omitempty"`
	// Admit specifies who may sign in, and with which role. The first matching rule applies; a user
	// who matches none is rejected.
	Admit []Admission `json:"admit"`
	By    string      `json:"by"`
	At    time.Time   `json:"at"`
}

// Admission is a rule that admits matching users with a role.
type Admission struct {
	// Who is a user's name, a verified e-mail address, @DOMAIN, group:NAME, or * for all.
	Who  string `json:"who"`
	Role Role   `json:"role"`
}

// ClientSecret returns the name of the secret with which the cluster authenticates to its identity
// provider.
func ClientSecret() SecretName { return SecretName{Name: "identity provider"} }

// maxAdmissions and maxAuthorities keep the record small, because it is read at every sign-in.
const (
	maxAdmissions  = 200
	maxAuthorities = 64 << 10
)

// IdentityProvider returns the configured identity provider, or nil if there is none.
func (v View) IdentityProvider() *IdentityProvider { return v.meta.Provider }

// SetIdentityProvider sets the identity provider, or removes it if Provider is nil. Existing
// sessions remain valid.
type SetIdentityProvider struct {
	Provider *IdentityProvider `json:"provider"`
}

// Kind implements Command.
func (*SetIdentityProvider) Kind() string { return "identity-provider" }

func (c *SetIdentityProvider) apply(t *tx) Result {
	if c.Provider == nil {
		t.meta.Provider = nil
		return ok()
	}
	p := *c.Provider
	if p.Issuer == "" || p.ClientID == "" || len(p.Admit) == 0 || len(p.Admit) > maxAdmissions || len(p.Authorities) > maxAuthorities {
		return refuse(Invalid, message.New("state.provider_incomplete", "limit", maxAdmissions))
	}
	for _, a := range p.Admit {
		if a.Who == "" || !a.Role.Valid() {
			return refuse(Invalid, message.New("state.admission_invalid", "who", a.Who))
		}
	}
	p.By = t.by
	p.At = t.now
	t.meta.Provider = &p
	return ok()
}

// Identity returns the form in which the state stores an account at an identity provider. A subject
// is unique only within its issuer.
func Identity(issuer, subject string) string { return issuer + " " + subject }

// Identity returns the issuer and subject to which the user is bound, or empty strings.
func (p *Person) Identity() (issuer, subject string) {
	issuer, subject, _ = strings.Cut(p.Subject, " ")
	return issuer, subject
}

// SignIn binds a name to an account at the identity provider, at the first sign-in. A name that is
// already taken is never bound to another user.
type SignIn struct {
	Name string `json:"name"`
	// Subject identifies the account; see Identity. Unlike names and addresses, it never changes.
	Subject string `json:"subject"`
	// As holds the account's verified e-mail address; see SetPerson.SignsInAs.
	As []string `json:"as,omitempty"`
}

// Kind implements Command.
func (*SignIn) Kind() string { return "sign-in" }

func (c *SignIn) apply(t *tx) Result {
	if c.Name == "" || c.Subject == "" {
		return refuse(Invalid, message.New("state.person_without_name"))
	}
	if p := t.view().PersonOf(c.Subject); p != nil {
		if p.Name == c.Name {
			return ok() // a duplicate
		}
		return refuse(Conflict, message.New("state.account_has_name", "user", p.Name))
	}
	p := t.person(c.Name)
	taken := t.view().Knows
	if t.meta.version() >= Version17 {
		taken = t.view().NameTaken
		p.SelfNamed = p.SelfNamed || !p.announced(c.As)
	}
	if p.Subject != "" || (!p.announced(c.As) && taken(c.Name)) {
		return refuse(Conflict, message.New("state.name_taken", "user", c.Name, "account", cmp.Or(cmp.Or(c.As...), c.Subject)))
	}
	p.Subject = c.Subject
	t.put(p)
	return ok()
}

// announced reports whether an administrator has declared that an account with one of these names
// belongs to this user.
func (p *Person) announced(as []string) bool {
	return p.SignsInAs != "" && p.Subject == "" && slices.ContainsFunc(as, func(name string) bool { return strings.EqualFold(name, p.SignsInAs) })
}

// PersonOf returns the user who is bound to an account at the identity provider, or nil if there is
// none yet.
func (v View) PersonOf(subject string) *Person {
	for _, p := range v.people.all() {
		if p.Subject == subject {
			return p
		}
	}
	return nil
}

// PersonAnnounced returns the user for whom an administrator has declared one of these provider
// account names, or nil if there is none.
func (v View) PersonAnnounced(as []string) *Person {
	for _, p := range v.people.all() {
		if p.announced(as) {
			return p
		}
	}
	return nil
}

// Knows reports whether a user with this name has a token, experiments or an account.
func (v View) Knows(name string) bool {
	for a := range v.AllAccess() {
		if a.User == name && a.Kind != AccessJoin {
			return true
		}
	}
	for e := range v.Newest() {
		if e.User == name {
			return true
		}
	}
	return v.Person(name) != nil
}

// People returns the records of all users who have one, ordered by name.
func (v View) People() iter.Seq[*Person] { return values(v.people.all()) }

// Mentions reports whether anything in the state belongs to the user or grants them a right.
func (v View) Mentions(user string) bool {
	return v.mentions(func(name string) bool { return name == user })
}

// NameTaken reports whether a new user of this name would inherit something from another one, or
// could be mistaken for them. An admission rule reserves the name that it admits.
func (v View) NameTaken(user string) bool {
	same := func(name string) bool { return strings.EqualFold(name, user) }
	p := v.IdentityProvider()
	return v.mentions(same) || (p != nil && slices.ContainsFunc(p.Admit, func(a Admission) bool { return same(a.Who) }))
}

func (v View) mentions(is func(user string) bool) bool {
	v = v.whole()
	return some(v.People(), func(p *Person) bool { return is(p.Name) }) ||
		some(v.AllAccess(), func(a *Access) bool { return is(a.User) }) ||
		some(v.PrivateProjects(), func(p *Project) bool { return slices.ContainsFunc(p.Readers, is) }) ||
		some(v.Secrets(), func(s *Secret) bool { return is(s.User) }) ||
		some(v.Subscriptions(), func(s *Subscription) bool { return is(s.User) }) ||
		some(v.Reservations(), func(r *Reservation) bool { return is(r.For) }) ||
		some(v.Limits(), func(l *Limit) bool { return is(l.User) }) ||
		some(v.Reports(), func(r *Report) bool { return is(r.Author) }) ||
		some(v.SavedViews(), func(s *SavedView) bool { return is(s.Author) }) ||
		some(v.Trees(), func(t *Tree) bool { return is(t.Owner) }) ||
		some(v.Newest(), func(e *Experiment) bool { return is(e.User) })
}

// some reports whether any element of seq satisfies f.
func some[T any](seq iter.Seq[T], f func(T) bool) bool {
	for x := range seq {
		if f(x) {
			return true
		}
	}
	return false
}
