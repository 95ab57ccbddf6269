package signin

import (
	"net/http"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// derive links a new token, login code or session to the token behind the credential that requested
// it. A session or login code passes on its own parent, so signing out revokes nothing else, and
// going through a browser session does not escape the parent's limits.
func derive(view fsm.View, local, a, credential *fsm.Access) error {
	id := credential.Parent()
	if credential.Kind == fsm.AccessUser {
		id = credential.ID
	}
	switch parent := view.AccessByID(id); {
	case parent != nil:
		a.LimitTo(parent)
		a.From = id
	case credential.Kind == fsm.AccessSession && credential.From == "":
		a.LimitTo(credential) // too old to record whether it came from a token
	case id == "", credential == local: // a node's own token works before it is committed
	default:
		return api.NewError(http.StatusUnauthorized, message.New("state.parent_token_ended"))
	}
	return nil
}

// tokenInfo describes a token without its secret.
func tokenInfo(v fsm.View, a *fsm.Access, now time.Time) api.TokenInfo {
	by := a.By
	if n := v.Node(by); n != nil {
		by = n.Name
	}
	isSpent := a.Kind == fsm.AccessJoin && a.Uses < 1
	return api.TokenInfo{
		ID: a.ID, Kind: a.Kind, User: a.User, Role: a.Role, Uses: a.Uses, By: by, CreatedAt: a.CreatedAt,
		Expires: api.TimeOrNull(a.ExpiresAt), Expired: a.Expired(now) || isSpent || v.Orphaned(a), Parent: a.Parent(),
	}
}

// RevokeToken revokes a token and everything derived from it.
func (s *Users) RevokeToken(w http.ResponseWriter, r *http.Request) error {
	id := handler.PathValue(r, "token")
	view := s.Cluster.State().View()
	if _, err := s.Commit(w, r, &fsm.Revoke{ID: id}); err != nil {
		return err
	}
	said := revoked(id, view.Descendants(id), s.Cluster.Now())
	if token := view.AccessByID(id); token != nil && token.Kind == fsm.AccessUser {
		if left := s.sessionsOfOld(token.User); len(left) > 0 {
			said = append(said, message.New("api.sessions_left", "user", token.User, "count", len(left), "command", "cvlab token revoke "+strings.Join(left, " ")))
		}
	}
	return handler.Done(w, message.All(said))
}

// maxNamedTokens is the maximum number of descendants listed in the response to a revocation.
const maxNamedTokens = 10

// revoked describes the sessions and tokens that were revoked along with the token id.
func revoked(id string, descendants []*fsm.Access, now time.Time) []message.Message {
	var tokens []string
	sessions := 0
	for _, a := range descendants {
		switch {
		case a.Expired(now):
		case a.Kind == fsm.AccessSession:
			sessions++
		default:
			tokens = append(tokens, a.ID)
		}
	}
	said := []message.Message{message.New("api.token_revoked", "token", id)}
	if sessions > 0 {
		said[0] = message.New("api.token_revoked_sessions", "token", id, "sessions", sessions)
	}
	if len(tokens) > 0 {
		children := message.New("api.child_tokens_revoked", "tokens", tokens[:min(len(tokens), maxNamedTokens)])
		if more := len(tokens) - maxNamedTokens; more > 0 {
			children = message.New("state.and_more", "messages", children, "more", more)
		}
		said = append(said, children)
	}
	return said
}

// followUp commits an additional command for a request, whose idempotency key belongs to the first
// command. A NotFound or Conflict result is not an error: the command's target has already ended or
// changed.
func (s *Users) followUp(w http.ResponseWriter, r *http.Request, c fsm.Command) error {
	result, err := s.Propose(w, r, fsm.Entry{By: handler.CallerOf(r).User, At: time.Now(), Command: c})
	if result.Code == fsm.NotFound || result.Code == fsm.Conflict {
		return nil
	}
	return err
}
