package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/deveronica/cvlab/ui/api"
)

// Limits lists the limits of users and projects with their current usage.
func (c *Client) Limits(ctx context.Context) (api.LimitsAnswer, error) {
	return Get[api.LimitsAnswer](ctx, c, "/api/limits", nil)
}

// PatchLimit changes the limits of a user or a project, or the limits for everyone.
func (c *Client) PatchLimit(ctx context.Context, p api.LimitPatch) (api.Limit, error) {
	return answer[api.Limit](ctx, c, call{method: http.MethodPatch, path: "/api/limits", body: p})
}

// RemoveLimit removes all limits that were set for the subject of a patch.
func (c *Client) RemoveLimit(ctx context.Context, of api.LimitPatch) (api.MessageAnswer, error) {
	q := url.Values{}
	if of.Everyone {
		q.Set("everyone", "1")
	}
	for name, value := range map[string]string{"user": of.User, "project": of.Project} {
		if value != "" {
			q.Set(name, value)
		}
	}
	return answer[api.MessageAnswer](ctx, c, call{method: http.MethodDelete, path: "/api/limits", query: q})
}
