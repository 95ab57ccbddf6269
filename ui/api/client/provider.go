package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/deveronica/cvlab/ui/api"
)

const providerPath = "/api/cluster/identity-provider"

// IdentityProvider returns the provider through which users sign in with their university account.
func (c *Client) IdentityProvider(ctx context.Context) (api.IdentityProvider, error) {
	return Get[api.IdentityProvider](ctx, c, providerPath, nil)
}

// SetIdentityProvider sets the identity provider or, in a dry run, only tests it.
func (c *Client) SetIdentityProvider(ctx context.Context, p api.IdentityProvider, dryRun bool) (api.MessageAnswer, error) {
	q := url.Values{}
	if dryRun {
		q.Set("dry_run", "1")
	}
	return answer[api.MessageAnswer](ctx, c, call{method: http.MethodPost, path: providerPath, query: q, body: p})
}

// RemoveIdentityProvider removes the identity provider, so that users sign in only with tokens.
func (c *Client) RemoveIdentityProvider(ctx context.Context) (api.MessageAnswer, error) {
	return answer[api.MessageAnswer](ctx, c, call{method: http.MethodDelete, path: providerPath})
}
