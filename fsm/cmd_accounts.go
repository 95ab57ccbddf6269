package fsm

import "github.com/deveronica/cvlab/fsm/message"

// AccountRule says under whose Unix account experiments run, on machines whose node runs as root. Where it does not, they have its account.
type AccountRule string

// The rules.
const (
	AccountOfNode   AccountRule = "node"   // that of the node: root
	AccountOfPerson AccountRule = "person" // that of the person who has submitted it
)

// VersionOfAccounts is from when on a cluster has a rule for accounts. What was founded before keeps the node's.
const VersionOfAccounts = 5

// IDRange are user IDs, from the first to the last.
type IDRange struct {
	First uint32 `json:"first"`
	Last  uint32 `json:"last"`
}

// usualIDs are for people without an account. Nothing else gives them out: distributions, systemd and most directories stay below, and so do the
// subordinate IDs of containers.
func usualIDs() IDRange { return IDRange{2_100_000_000, 2_100_099_999} }

// othersIDs are what something else gives out, by login.defs(5), systemd's UIDS-GIDS, SSSD, FreeIPA and Podman.
func othersIDs() []IDRange {
	return []IDRange{
		{0, 65_535},                    // the system, people, services, and nobody
		{100_000, 2_000_200_000},       // subordinate IDs, containers, and what directories give to the people of Active Directory
		{2_147_352_576, 2_147_418_111}, // systemd's, for files of other machines
		{2_147_483_647, ^uint32(0)},    // Podman's containers, and what programs take for negative
	}
}

// accountSettings are a part of the state's meta record.
type accountSettings struct {
	Rule    AccountRule `json:"account_rule,omitempty"`
	IDs     IDRange     `json:"ids,omitzero"`       // the usual ones if not set
	NextID  uint32      `json:"next_id,omitempty"`  // none below it in the range is free
	MayGain bool        `json:"may_gain,omitempty"` // see RunAs
}

// AccountSettings say as whom experiments run.
type AccountSettings struct {
	Rule    AccountRule
	IDs     IDRange
	MayGain bool
}

// Accounts says as whom experiments run.
func (v View) Accounts() AccountSettings {
	s := AccountSettings{Rule: v.meta.Rule, IDs: v.meta.IDs, MayGain: v.meta.MayGain}
	if s.Rule == "" {
		s.Rule = AccountOfNode
	}
	if s.IDs == (IDRange{}) {
		s.IDs = usualIDs()
	}
	return s
}

// SetAccounts changes as whom experiments run that start from now on; what is not given stays as it is.
type SetAccounts struct {
	Rule    AccountRule `json:"rule,omitempty"`
	IDs     *IDRange    `json:"ids,omitempty"`
	MayGain *bool       `json:"may_gain,omitempty"`
}

// Kind implements Command.
func (*SetAccounts) Kind() string { return "accounts" }

func (*SetAccounts) since() int { return VersionOfAccounts }

func (c *SetAccounts) apply(t *tx) Result {
	if c.Rule != "" && c.Rule != AccountOfNode && c.Rule != AccountOfPerson {
		return refuse(Invalid, message.New("state.account_rule_unknown"))
	}
	if c.IDs != nil {
		if c.IDs.First > c.IDs.Last {
			return refuse(Invalid, message.New("state.ids_empty"))
		}
		for _, other := range othersIDs() {
			if c.IDs.First <= other.Last && other.First <= c.IDs.Last {
				return refuse(Invalid, message.New("state.ids_of_others", "first", max(c.IDs.First, other.First), "last", min(c.IDs.Last, other.Last),
					"usual_first", usualIDs().First, "usual_last", usualIDs().Last))
			}
		}
		t.meta.IDs, t.meta.NextID = *c.IDs, 0
	}
	if c.Rule != "" {
		t.meta.Rule = c.Rule
	}
	if c.MayGain != nil {
		t.meta.MayGain = *c.MayGain
	}
	return ok()
}

// Person is what the cluster keeps of somebody who has submitted experiments, or whom an administrator has given an account. It stays for ever:
// files belong to the ID.
type Person struct {
	Name string `json:"name"`
	// ID is a user ID for machines that know no account of theirs; 0 until an experiment of theirs was assigned under the rule person.
	ID uint32 `json:"id,omitempty"`
	// Account is the name of their Unix account; empty: their own name.
	Account string `json:"account,omitempty"`
	MayGain bool   `json:"may_gain,omitempty"` // see RunAs
	// Subject is the identity with which they sign in; see Identity. SignsInAs is the e-mail address
	// whose next verified login sets it.
	Subject   string `json:"subject,omitempty"`
	SignsInAs string `json:"signs_in_as,omitempty"`
	// Blocked keeps that account out: an administrator has removed the person.
	Blocked bool `json:"blocked,omitempty"`
	// Removed keeps their experiments out of the queue until they are granted access again.
	Removed bool `json:"removed,omitempty"`
	// SelfNamed means that the name came from the identity provider, not from an administrator, so
	// it does not select a Unix account.
	SelfNamed bool `json:"self_named,omitempty"`
}

// Person gives what is known of a person, nil for nothing.
func (v View) Person(name string) *Person { return v.people.get(name) }

// SetPerson changes the account of a person; nil means unchanged.
type SetPerson struct {
	Name    string  `json:"name"`
	Account *string `json:"account,omitempty"`
	MayGain *bool   `json:"may_gain,omitempty"`
	// SignsInAs unbinds the user's identity. The next login with this verified e-mail address, if
	// not empty, binds a new one.
	SignsInAs *string `json:"signs_in_as,omitempty" since:"6"`
	Blocked   *bool   `json:"blocked,omitempty" since:"6"`
	// Subject binds the user to an identity; see Identity.
	Subject string `json:"subject,omitempty" since:"12"`
}

// Kind implements Command.
func (*SetPerson) Kind() string { return "person" }

func (*SetPerson) since() int { return VersionOfAccounts }

func (c *SetPerson) apply(t *tx) Result {
	switch {
	case c.Name == "":
		return refuse(Invalid, message.New("state.person_without_name"))
	case c.Account != nil && *c.Account == "root":
		return refuse(Invalid, message.New("state.account_root"))
	}
	p := t.person(c.Name)
	if c.Account != nil {
		p.Account = *c.Account
	}
	if c.MayGain != nil {
		p.MayGain = *c.MayGain
	}
	if c.SignsInAs != nil {
		p.SignsInAs, p.Subject = *c.SignsInAs, ""
	}
	if c.Subject != "" {
		if other := t.view().PersonOf(c.Subject); other != nil && other.Name != c.Name {
			return refuse(Conflict, message.New("state.identity_bound", "user", other.Name))
		}
		p.SignsInAs, p.Subject = "", c.Subject
	}
	if c.Blocked != nil {
		p.Blocked = *c.Blocked
		p.Removed = p.Removed && p.Blocked
	}
	t.put(p)
	return ok()
}

// person gives a copy to change.
func (t *tx) person(name string) *Person {
	if p := t.view().Person(name); p != nil {
		changed := *p
		return &changed
	}
	return &Person{Name: name}
}

// RunAs says under which account the processes of an attempt run, on all its machines.
type RunAs struct {
	// Account is what an administrator has said; empty: the account with the person's name, or where there is none, a user with ID.
	Account string `json:"account,omitempty"`
	ID      uint32 `json:"id,omitempty"` // 0 when all are given out
	// MayGain lets setuid programs give the experiment further rights, as rootless containers need.
	MayGain bool `json:"may_gain,omitempty"`
	// OnlyID means that the attempt runs with ID even where an account has the user's name.
	OnlyID bool `json:"only_id,omitempty"`
}

// OnlyID reports whether the user's experiments run with their ID on every machine.
func (p *Person) OnlyID() bool { return p.SelfNamed && p.Account == "" }

// runAs decides for a person's next attempt; nil for the node's own account.
func (t *tx) runAs(user string) *RunAs {
	if t.meta.Rule != AccountOfPerson {
		return nil
	}
	p := t.person(user)
	if p.ID == 0 {
		if p.ID = t.freeID(); p.ID != 0 {
			t.put(p)
		}
	}
	return &RunAs{Account: p.Account, ID: p.ID, MayGain: p.MayGain || t.meta.MayGain, OnlyID: p.OnlyID()}
}

// freeID gives a user ID that nobody has had, 0 if there is none.
func (t *tx) freeID() uint32 {
	ids := t.view().Accounts().IDs
	given := map[uint32]bool{}
	for _, p := range t.people.all() {
		given[p.ID] = true
	}
	for id := max(ids.First, t.meta.NextID); id <= ids.Last; id++ {
		if !given[id] {
			t.meta.NextID = id + 1
			return id
		}
	}
	return 0
}

// forgottenIDs is how many IDs are passed over when the state may have gone back: it may not know the last ones that it gave.
const forgottenIDs = 1000
