package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/deveronica/cvlab/ui/api"
)

// SetSecret stores a secret. The request is not retried, because each request produces a different
// ciphertext.
func (c *Client) SetSecret(ctx context.Context, r api.SecretRequest) (api.MessageAnswer, error) {
	return answer[api.MessageAnswer](ctx, c, call{method: http.MethodPost, path: "/api/secrets", body: r, once: true})
}

// Secrets lists the caller's secrets and those of projects, without values.
func (c *Client) Secrets(ctx context.Context) (api.SecretsAnswer, error) {
	return Get[api.SecretsAnswer](ctx, c, "/api/secrets", nil)
}

// RemoveSecret deletes a project's secret, or the caller's own if project is empty.
func (c *Client) RemoveSecret(ctx context.Context, name, project string) (api.MessageAnswer, error) {
	q := url.Values{}
	if project != "" {
		q.Set("project", project)
	}
	return answer[api.MessageAnswer](ctx, c, call{method: http.MethodDelete, path: "/api/secrets/" + segment(name), query: q})
}
