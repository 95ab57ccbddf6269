package fsm

import (
	"cmp"
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// Grant stores a token. Its proposer has made the ID and the secret; a repeat of the same grant changes nothing.
type Grant struct {
	Access Access `json:"access"`
	// Spend is the ID of the login code that this session is for; it is good no more afterwards, on any node.
	Spend string `json:"spend,omitempty"`
	// Tidy drops what has expired, so that old sessions do not pile up.
	Tidy bool `json:"tidy,omitempty"`
}

// Kind implements Command.
func (*Grant) Kind() string { return "grant" }

func (c *Grant) apply(t *tx) Result {
	a := c.Access
	switch {
	case a.ID == "" || len(a.Secret) < 16:
		return refuse(Invalid, message.New("state.token_incomplete"))
	case a.Kind == AccessJoin && a.Uses < 1:
		return refuse(Invalid, message.New("state.join_token_without_uses"))
	case a.Kind != AccessJoin && a.Kind != AccessUser && a.Kind != AccessSession && a.Kind != AccessLogin:
		return refuse(Invalid, message.New("state.token_kind_unknown"))
	case a.Kind == AccessLogin && a.ExpiresAt.IsZero():
		return refuse(Invalid, message.New("state.login_code_without_expiry"))
	case a.Kind != AccessJoin && (a.User == "" || !a.Role.Valid()):
		return refuse(Invalid, message.New("state.user_token_incomplete"))
	}
	if old := t.view().AccessByID(a.ID); old != nil {
		if string(old.Secret) == string(a.Secret) {
			return ok() // repeated
		}
		return refuse(Conflict, message.New("state.token_id_exists"))
	}
	if t.view().AccessBySecret(a.Secret) != nil {
		return refuse(Conflict, message.New("state.token_secret_exists"))
	}
	if c.Spend != "" {
		code := t.view().AccessByID(c.Spend)
		if code == nil || code.Kind != AccessLogin || t.expired(code) || a.Kind != AccessSession || a.User != code.User || a.Role != code.Role {
			return refuse(Forbidden, message.New("state.login_code_invalid"))
		}
		t.drop(code)
	}
	if t.meta.version() >= Version17 && a.Kind != AccessJoin {
		if why := cmp.Or(t.inherit(&a), t.readmit(&a)); !why.IsZero() {
			return refuse(Forbidden, why)
		}
	}
	if c.Tidy {
		t.dropExpired()
	}
	a.CreatedAt, a.By = t.now, t.by
	t.put(&a)
	return ok()
}

// maxTidied bounds what one entry drops.
const maxTidied = 100

func (t *tx) dropExpired() {
	var old []*Access
	for a := range t.view().AllAccess() {
		if t.expired(a) && len(old) < maxTidied {
			old = append(old, a)
		}
	}
	for _, a := range old {
		t.drop(a)
	}
}

// SetRole changes what all tokens and sessions of a user may do; no role removes the user.
type SetRole struct {
	User string `json:"user"`
	Role Role   `json:"role,omitempty"`
}

// Kind implements Command.
func (*SetRole) Kind() string { return "role" }

func (c *SetRole) apply(t *tx) Result {
	if c.User == "" || c.Role != "" && !c.Role.Valid() {
		return refuse(Invalid, message.New("state.role_unknown"))
	}
	var theirs []*Access
	for a := range t.view().AllAccess() {
		if a.Kind != AccessJoin && a.User == c.User {
			theirs = append(theirs, a)
		}
	}
	if c.Role == "" && t.meta.version() >= Version17 {
		return t.removeUser(c.User, theirs)
	}
	if p := t.view().Person(c.User); c.Role == "" && p != nil && p.Subject != "" && t.meta.version() >= Version6 {
		blocked := *p
		blocked.Blocked = true
		t.put(&blocked)
	} else if len(theirs) == 0 {
		return refuse(NotFound, message.New("state.user_without_token"))
	}
	if c.Role == "" && t.meta.version() >= Version5 {
		t.dropSecretsOf(c.User)
	}
	for _, a := range theirs {
		if c.Role == "" {
			t.drop(a)
			continue
		}
		changed := *a
		changed.Role = c.Role
		t.put(&changed)
	}
	if t.meta.version() >= Version7 {
		if c.Role == "" {
			t.dropReader(c.User)
		}
		t.dropUnreadableEvents()
	}
	return ok()
}

// Revoke takes a token back.
type Revoke struct {
	ID string `json:"id"`
}

// Kind implements Command.
func (*Revoke) Kind() string { return "revoke" }

func (c *Revoke) apply(t *tx) Result {
	a := t.view().AccessByID(c.ID)
	if a == nil {
		return refuse(NotFound, message.New("state.token_not_found"))
	}
	t.revoke(a)
	return ok()
}

// revoke drops a token and its descendants; before Version17, only its own sessions.
func (t *tx) revoke(a *Access) {
	if t.meta.version() >= Version17 {
		for _, d := range t.view().Descendants(a.ID) {
			t.drop(d)
		}
	} else if t.meta.version() >= Version5 && a.Kind == AccessUser {
		for _, s := range slices.Collect(t.view().SessionsFrom(a.ID)) {
			t.drop(s)
		}
	}
	t.drop(a)
}
