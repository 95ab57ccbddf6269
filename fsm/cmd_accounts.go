package fsm

import "github.com/deveronica/cvlab/fsm/message"

// AccountRule specifies the Unix account that experiments run under on machines whose node runs as
// root. On other machines they run under the node's account; see View.ClosedTo.
type AccountRule string

// Values of AccountRule.
const (
	AccountOfNode   AccountRule = "node"   // the node's account, root
	AccountOfPerson AccountRule = "person" // the submitter's account
)

// IDRange is an inclusive range of user IDs.
type IDRange struct {
	First uint32 `json:"first"`
	Last  uint32 `json:"last"`
}

// usualIDs returns the default ID range for users without an account. Nothing else allocates it:
// distributions, systemd, most directory services and the subordinate IDs of containers all stay
// below it.
func usualIDs() IDRange { return IDRange{2_100_000_000, 2_100_099_999} }

// othersIDs returns the ranges that other software allocates, according to login.defs(5), systemd's
// UIDS-GIDS, SSSD, FreeIPA and Podman.
func othersIDs() []IDRange {
	return []IDRange{
		{0, 65_535},                    // system, users, services and "nobody"
		{100_000, 2_000_200_000},       // subordinate IDs, containers, Active Directory users
		{2_147_352_576, 2_147_418_111}, // systemd's range for files of other machines
		{2_147_483_647, ^uint32(0)},    // Podman containers, and IDs misread as negative
	}
}

// accountSettings is part of the state's meta record.
type accountSettings struct {
	Rule    AccountRule `json:"account_rule,omitempty"`
	IDs     IDRange     `json:"ids,omitzero"`       // usualIDs if unset
	NextID  uint32      `json:"next_id,omitempty"`  // no lower ID in the range is free
	MayGain bool        `json:"may_gain,omitempty"` // see RunAs
	Shared  bool        `json:"shared_accounts,omitempty"`
}

// AccountSettings specifies the accounts that experiments run under.
type AccountSettings struct {
	Rule    AccountRule
	IDs     IDRange
	MayGain bool
	// Shared lets every member run under the account of a node. AccountOfNode implies it.
	Shared bool
}

// Accounts returns the account settings, with defaults applied.
func (v View) Accounts() AccountSettings {
	s := AccountSettings{Rule: v.meta.Rule, IDs: v.meta.IDs, MayGain: v.meta.MayGain}
	if s.Rule == "" {
		s.Rule = AccountOfNode
	}
	s.Shared = v.meta.Shared || s.Rule == AccountOfNode || v.meta.version() < Version20
	if s.IDs == (IDRange{}) {
		s.IDs = usualIDs()
	}
	return s
}

// SetAccounts changes the account settings for experiments that start from now on. Unset fields are
// left unchanged.
type SetAccounts struct {
	Rule    AccountRule `json:"rule,omitempty"`
	IDs     *IDRange    `json:"ids,omitempty"`
	MayGain *bool       `json:"may_gain,omitempty"`
	Shared  *bool       `json:"shared,omitempty" since:"20"`
}

// Kind implements Command.
func (*SetAccounts) Kind() string { return "accounts" }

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
		t.meta.IDs = *c.IDs
		t.meta.NextID = 0
	}
	if c.Rule != "" {
		t.meta.Rule = c.Rule
	}
	if c.MayGain != nil {
		t.meta.MayGain = *c.MayGain
	}
	if c.Shared != nil {
		t.meta.Shared = *c.Shared
	}
	return ok()
}

// Person is the record of a user who has submitted experiments or whom an administrator has
// assigned an account. It is never deleted, because the ID owns files.
type Person struct {
	Name string `json:"name"`
	// ID is the user ID for machines on which the user has no account. It is 0 until one of their
	// experiments is assigned under AccountOfPerson.
	ID uint32 `json:"id,omitempty"`
	// Account is the name of the user's Unix account. Empty means the user's own name.
	Account string `json:"account,omitempty"`
	MayGain bool   `json:"may_gain,omitempty"` // see RunAs
	// Subject is the identity that the user signs in with; see Identity. SignsInAs is the e-mail
	// address whose next verified login sets it.
	Subject   string `json:"subject,omitempty"`
	SignsInAs string `json:"signs_in_as,omitempty"`
	// Blocked prevents that identity from signing in, because an administrator has removed the
	// user.
	Blocked bool `json:"blocked,omitempty"`
	// Removed keeps the user's experiments out of the queue until the user is granted access again.
	Removed bool `json:"removed,omitempty"`
	// SelfNamed means that the name came from the identity provider, not from an administrator, so
	// it does not select a Unix account.
	SelfNamed bool `json:"self_named,omitempty"`
}

// Person returns a user's record, or nil if there is none.
func (v View) Person(name string) *Person { return v.people.get(name) }

// SetPerson changes a user's account. Nil fields are left unchanged.
type SetPerson struct {
	Name    string  `json:"name"`
	Account *string `json:"account,omitempty"`
	MayGain *bool   `json:"may_gain,omitempty"`
	// SignsInAs unbinds the user's identity. The next login with this verified e-mail address, if
	// not empty, binds a new one.
	SignsInAs *string `json:"signs_in_as,omitempty" since:"6"`
	Blocked   *bool   `json:"blocked,omitempty" since:"6"`
	// Subject binds the user to an identity; see Identity.
	Subject string `json:"subject,omitempty" since:"17"`
}

// Kind implements Command.
func (*SetPerson) Kind() string { return "person" }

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
		p.SignsInAs = *c.SignsInAs
		p.Subject = ""
	}
	if c.Subject != "" {
		if other := t.view().PersonOf(c.Subject); other != nil && other.Name != c.Name {
			return refuse(Conflict, message.New("state.identity_bound", "user", other.Name))
		}
		p.SignsInAs = ""
		p.Subject = c.Subject
	}
	if c.Blocked != nil {
		p.Blocked = *c.Blocked
		p.Removed = p.Removed && p.Blocked
	}
	t.put(p)
	return ok()
}

// person returns a mutable copy of a user's record.
func (t *tx) person(name string) *Person {
	if p := t.view().Person(name); p != nil {
		changed := *p
		return &changed
	}
	return &Person{Name: name}
}

// RunAs specifies the account that an attempt's processes run under, on all its machines.
type RunAs struct {
	// Account is the account set by an administrator. If empty, the account with the user's name is
	// used, or ID if there is no such account.
	Account string `json:"account,omitempty"`
	ID      uint32 `json:"id,omitempty"` // 0 if the range is exhausted
	// MayGain allows the experiment to gain privileges through setuid programs, which rootless
	// containers require.
	MayGain bool `json:"may_gain,omitempty"`
	// OnlyID means that the attempt runs with ID even where an account has the user's name.
	OnlyID bool `json:"only_id,omitempty"`
}

// OnlyID reports whether the user's experiments run with their ID on every machine.
func (p *Person) OnlyID() bool { return p.SelfNamed && p.Account == "" }

// runAs returns the account for a user's next attempt, or nil for the node's own account.
func (t *tx) runAs(user string) *RunAs {
	if t.meta.Rule != AccountOfPerson {
		return nil
	}
	p := t.person(user)
	if p.ID == 0 {
		p.ID = t.freeID()
		if p.ID != 0 {
			t.put(p)
		}
	}
	return &RunAs{Account: p.Account, ID: p.ID, MayGain: p.MayGain || t.meta.MayGain, OnlyID: p.OnlyID()}
}

// freeID allocates a user ID that has never been used. It returns 0 if there is none.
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

// forgottenIDs is the number of IDs to skip when the state may have been rolled back and may have
// lost its latest allocations.
const forgottenIDs = 1000
