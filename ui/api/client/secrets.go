package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/deveronica/cvlab/ui/api"
)

// SetSecret keeps a secret. It is sent once: each time makes another ciphertext.
func (c *Client) SetSecret(ctx context.Context, r api.SecretRequest) (api.MessageAnswer, error) {
	return answer[api.MessageAnswer](ctx, c, call{method: http.MethodPost, path: "/api/secrets", body: r, once: true})
}

// Secrets lists the caller's secrets and those of projects, without values.
func (c *Client) Secrets(ctx context.Context) (api.SecretsAnswer, error) {
	return Get[api.SecretsAnswer](ctx, c, "/api/secrets", nil)
}

// RemoveSecret forgets a secret, the caller's own where no project is named.
func (c *Client) RemoveSecret(ctx context.Context, name, project string) (api.MessageAnswer, error) {
	q := url.Values{}
	if project != "" {
		q.Set("project", project)
	}
	return answer[api.MessageAnswer](ctx, c, call{method: http.MethodDelete, path: "/api/secrets/" + segment(name), query: q})
}
