package signin

import (
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// userCredentials summarizes the tokens, sessions and invitations of one user.
type userCredentials struct {
	// role is the highest role of the valid tokens and sessions, and last is the one that expires
	// last.
	role             fsm.Role
	last             *fsm.Access
	tokens, sessions int
	// admin reports whether one of them makes the user an administrator, other than a node's own
	// token.
	admin bool
	// machines lists the machines whose node runs under the user's account.
	machines    []string
	invitations []*fsm.Access // valid ones
	expired     *fsm.Access   // the token, session or invitation that expired last
}

// credentialsByUser returns the credentials of every user who has any, including expired ones.
func credentialsByUser(v fsm.View, now time.Time) map[string]userCredentials {
	all := map[string]userCredentials{}
	for a := range v.AllAccess() {
		if a.Kind == fsm.AccessJoin || (a.Kind == fsm.AccessLogin && !isInvitation(a)) || v.Orphaned(a) {
			continue
		}
		c := all[a.User]
		switch {
		case a.Expired(now):
			c.expired = laterOf(c.expired, a)
		case a.Kind == fsm.AccessLogin:
			c.invitations = append(c.invitations, a)
		default:
			c.add(v, a)
		}
		all[a.User] = c
	}
	return all
}

// add counts a valid token or session.
func (c *userCredentials) add(v fsm.View, a *fsm.Access) {
	if c.role == "" || a.Role.Allows(c.role) {
		c.role = a.Role
	}
	c.last = laterOf(c.last, a)
	if a.Kind == fsm.AccessSession {
		c.sessions++
	} else {
		c.tokens++
	}
	if n := machineOf(v, a); n != nil {
		c.machines = append(c.machines, n.Name)
		slices.Sort(c.machines)
	} else if a.Role == fsm.Admin {
		c.admin = true
	}
}

// machineOf returns the machine whose own token a is, or nil. a may be nil.
func machineOf(v fsm.View, a *fsm.Access) *fsm.Node {
	if a == nil || !strings.HasPrefix(a.ID, "node-") {
		return nil
	}
	if n := v.Node(a.By); n != nil && !n.Removed {
		return n
	}
	return nil
}

// laterOf returns the credential that expires later. a may be nil.
func laterOf(a, b *fsm.Access) *fsm.Access {
	if a == nil || b.ExpiresAt.IsZero() || (!a.ExpiresAt.IsZero() && b.ExpiresAt.After(a.ExpiresAt)) {
		return b
	}
	return a
}

// keptExpired is the number of expired credentials that the state retains. They tell an
// administrator whose access has ended, and tell their holders why they are rejected.
const keptExpired = 500

// manyExpired reports whether it is time to drop expired credentials.
func manyExpired(v fsm.View, now time.Time) bool {
	n := 0
	for a := range v.AllAccess() {
		if a.Expired(now) {
			n++
		}
	}
	return n > keptExpired
}
