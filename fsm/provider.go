package fsm

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// VersionOfProviders is from when on people may sign in with the account that somebody else keeps for them.
const VersionOfProviders = 6

// IdentityProvider is where people sign in with the account of their university, by OpenID Connect.
type IdentityProvider struct {
	Issuer   string `json:"issuer"`
	ClientID string `json:"client_id"`
	// Title stands on the button of the sign-in page.
	Title string `json:"title,omitempty"`
	// Claim has the person's name; preferred_username if empty.
	Claim string `json:"claim,omitempty"`
	// Address is that of the pages where a proxy stands before them; empty: as the browser has it.
	Address string `json:"address,omitempty"`
	// TrustEmail takes e-mail addresses for true that the provider does not call verified.
	TrustEmail bool `json:"trust_email,omitempty"`
	// Authorities are further certificates, as PEM, for a provider that public ones do not vouch for.
	Authorities string `json:"authorities,omitempty"`
	// Admit says who comes in, and as what. The first rule that fits decides; without one nobody is let in.
	Admit []Admission `json:"admit"`
	By    string      `json:"by"`
	At    time.Time   `json:"at"`
}

// Admission lets some people in.
type Admission struct {
	// Who is a name, an e-mail address, @DOMAIN, group:NAME, or * for all.
	Who  string `json:"who"`
	Role Role   `json:"role"`
}

// ClientSecret is the name of the secret by which the cluster proves itself to its identity provider.
func ClientSecret() SecretName { return SecretName{Name: "identity provider"} }

// maxAdmissions and the sizes keep the record small: it is read at every sign-in.
const (
	maxAdmissions  = 200
	maxAuthorities = 64 << 10
)

// IdentityProvider gives where people sign in, nil if nowhere.
func (v View) IdentityProvider() *IdentityProvider { return v.meta.Provider }

// SetIdentityProvider says where people sign in; nil ends that. Sessions stay.
type SetIdentityProvider struct {
	Provider *IdentityProvider `json:"provider"`
}

// Kind implements Command.
func (*SetIdentityProvider) Kind() string { return "identity-provider" }

func (*SetIdentityProvider) since() int { return VersionOfProviders }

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
	p.By, p.At = t.by, t.now
	t.meta.Provider = &p
	return ok()
}

// SignIn ties a name to an account at the identity provider, at the first sign-in. A name that somebody has already is given to nobody else.
type SignIn struct {
	Name string `json:"name"`
	// Subject is the account, as issuer and number; it never changes, while names and addresses may.
	Subject string `json:"subject"`
	// As are the names by which an administrator may have announced the account: see SetPerson.
	As []string `json:"as,omitempty"`
}

// Kind implements Command.
func (*SignIn) Kind() string { return "sign-in" }

func (*SignIn) since() int { return VersionOfProviders }

func (c *SignIn) apply(t *tx) Result {
	if c.Name == "" || c.Subject == "" {
		return refuse(Invalid, message.New("state.person_without_name"))
	}
	if p := t.view().PersonOf(c.Subject); p != nil {
		if p.Name == c.Name {
			return ok() // repeated
		}
		return refuse(Conflict, message.New("state.account_has_name", "user", p.Name))
	}
	p := t.person(c.Name)
	if p.Subject != "" || !p.announced(c.As) && t.view().Knows(c.Name) {
		return refuse(Conflict, message.New("state.name_taken", "user", c.Name, "account", cmp.Or(cmp.Or(c.As...), c.Subject)))
	}
	p.Subject = c.Subject
	t.put(p)
	return ok()
}

// announced says whether an administrator has said that an account with one of these names is this person's.
func (p *Person) announced(as []string) bool {
	return p.SignsInAs != "" && p.Subject == "" && slices.ContainsFunc(as, func(name string) bool { return strings.EqualFold(name, p.SignsInAs) })
}

// PersonOf gives who signs in with an account at the identity provider, nil if it is nobody yet.
func (v View) PersonOf(subject string) *Person {
	for _, p := range v.people.all() {
		if p.Subject == subject {
			return p
		}
	}
	return nil
}

// PersonAnnounced gives for whom an administrator has announced one of these names at the identity provider, nil for nobody.
func (v View) PersonAnnounced(as []string) *Person {
	for _, p := range v.people.all() {
		if p.announced(as) {
			return p
		}
	}
	return nil
}

// Knows says whether somebody of that name has a token, experiments, or an account.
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
