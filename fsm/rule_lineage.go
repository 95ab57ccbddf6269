package fsm

import "github.com/deveronica/cvlab/fsm/message"

// Values of Access.From for sessions that do not derive from a token.
const (
	FromLink     = "link"     // a one-time login link
	FromProvider = "provider" // the identity provider
)

// Parent returns the ID of the token that a derives from, or "" if there is none.
func (a *Access) Parent() string {
	if a.From == FromLink || a.From == FromProvider {
		return ""
	}
	return a.From
}

// LimitTo makes a expire no later than limit does.
func (a *Access) LimitTo(limit *Access) {
	if !limit.ExpiresAt.IsZero() && (a.ExpiresAt.IsZero() || a.ExpiresAt.After(limit.ExpiresAt)) {
		a.ExpiresAt = limit.ExpiresAt
	}
}

// Descendants returns the tokens, login codes and sessions that derive from the token id, directly
// or indirectly. Parents come before their children.
func (v View) Descendants(id string) []*Access {
	return v.descendants(func(parent string) bool { return parent == id })
}

// descendants returns all descendants of the parents that match.
func (v View) descendants(match func(parent string) bool) []*Access {
	var found []*Access
	children := map[string][]*Access{}
	for a := range v.AllAccess() {
		switch parent := a.Parent(); {
		case parent == "":
		case match(parent):
			found = append(found, a)
		default:
			children[parent] = append(children[parent], a)
		}
	}
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i].ID]...)
	}
	return found
}

// Orphaned reports whether an ancestor of a was revoked. That is possible only before
// Version17, when Revoke leaves child tokens in the state.
func (v View) Orphaned(a *Access) bool {
	if v.Version() >= Version17 {
		return false
	}
	for seen := map[string]bool{}; a.Parent() != "" && !seen[a.ID]; {
		seen[a.ID] = true
		a = v.AccessByID(a.Parent())
		if a == nil {
			return true
		}
	}
	return false
}

// dropOrphans revokes the descendants of revoked tokens that earlier state versions left behind.
func (t *tx) dropOrphans() {
	v := t.view()
	for _, a := range v.descendants(func(parent string) bool { return v.AccessByID(parent) == nil }) {
		t.drop(a)
	}
}

// inherit limits a new token to its parent's lifetime and role. It returns a rejection message if
// the parent has become invalid since the request was authenticated.
func (t *tx) inherit(a *Access) message.Message {
	if a.Parent() == "" {
		return message.Message{}
	}
	parent := t.view().AccessByID(a.Parent())
	if parent == nil || parent.Kind != AccessUser || parent.User != a.User || t.expired(parent) {
		return message.New("state.parent_token_ended")
	}
	a.LimitTo(parent)
	if !parent.Role.Allows(a.Role) {
		a.Role = parent.Role
	}
	return message.Message{}
}
