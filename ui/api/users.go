package api

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// UserStatus describes whether a user has access to the cluster.
type UserStatus string

// Values of UserStatus.
const (
	UserActive    UserStatus = "active"     // has a valid token or session
	UserInvited   UserStatus = "invited"    // has not yet accepted an invitation or signed in
	UserSignedOut UserStatus = "signed_out" // can sign in again through the identity provider
	UserExpired   UserStatus = "expired"    // all tokens, sessions and invitations have expired
	UserRemoved   UserStatus = "removed"
	UserNoAccess  UserStatus = "no_access" // has no token, but still owns something
)

// UnixAccount is the account that a user's experiments run as on one machine.
type UnixAccount struct {
	Machine string `json:"machine"`
	// Name is empty if the user gets a dedicated UID instead of an account.
	Name string `json:"name"`
	// UID is 0 for a shared or missing account, and for a dedicated UID that is not allocated yet.
	UID uint32 `json:"uid"`
	// Shared reports that all users' experiments run as the node's own account.
	Shared bool `json:"shared,omitempty"`
	// Missing reports that the machine lacks the account that an administrator has assigned.
	Missing bool `json:"missing,omitempty"`
}

// InviteRequest asks for a one-time link that signs a user in and gives them a token.
type InviteRequest struct {
	User string `json:"user"`
	// Role defaults to member, or to the role that an existing user has.
	Role fsm.Role `json:"role,omitempty"`
	// TTL is the lifetime of the link. The default and the maximum is 7 days.
	TTL Duration `json:"ttl,omitempty"`
	// Again must be set if the user exists, because the link signs in as that user. Their earlier
	// invitations are revoked.
	Again bool `json:"again,omitempty"`
}

// Invitation is a new invitation. Its URL is returned only once.
type Invitation struct {
	User string   `json:"user"`
	Role fsm.Role `json:"role"`
	URL  string   `json:"url"`
	// ID revokes the invitation, like the ID of a token.
	ID      string    `json:"id"`
	Expires time.Time `json:"expires"`
	// Closed names the machines on which the user cannot run until Accounts.AllowShared is set.
	Closed *Problem `json:"closed,omitempty"`
}
