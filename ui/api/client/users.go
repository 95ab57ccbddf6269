package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/deveronica/cvlab/ui/api"
)

// Users lists the users by name.
func (c *Client) Users(ctx context.Context) ([]api.User, error) {
	out, err := Get[api.UsersAnswer](ctx, c, "/api/users", nil)
	return out.Users, err
}

// InviteUser creates an invitation link. The request is not retried if the response is lost, since
// that would create a second link.
func (c *Client) InviteUser(ctx context.Context, r api.InviteRequest) (api.Invitation, error) {
	return answer[api.Invitation](ctx, c, call{method: http.MethodPost, path: "/api/users", body: r, once: true})
}

// PreviewUserRemoval returns what RemoveUser would do, without changing anything.
func (c *Client) PreviewUserRemoval(ctx context.Context, name string) (api.UserRemoval, error) {
	return Get[api.UserRemoval](ctx, c, "/api/users/"+segment(name)+"/removal", nil)
}

// RemoveUserGivingTo is like RemoveUser, and transfers the user's private projects, datasets and
// environment snapshots to another user. It also works for a user who was removed earlier.
func (c *Client) RemoveUserGivingTo(ctx context.Context, name, recipient string) (api.MessageAnswer, error) {
	return answer[api.MessageAnswer](ctx, c, call{method: http.MethodDelete, path: "/api/users/" + segment(name), query: url.Values{"give_to": {recipient}}})
}
