package client

import (
	"context"
	"net/http"

	"github.com/deveronica/cvlab/ui/api"
)

const ownTokens = "/api/me/tokens"

// CreateOwnToken creates a token for the caller, and needs no particular role. Like CreateToken, it
// is not retried.
func (c *Client) CreateOwnToken(ctx context.Context, r api.OwnTokenRequest) (api.NewToken, error) {
	return answer[api.NewToken](ctx, c, call{method: http.MethodPost, path: ownTokens, body: r, once: true})
}

// OwnTokens lists the caller's valid tokens without their secrets.
func (c *Client) OwnTokens(ctx context.Context) ([]api.TokenInfo, error) {
	out, err := Get[api.TokensAnswer](ctx, c, ownTokens, nil)
	return out.Tokens, err
}

// RevokeOwnToken revokes one of the caller's tokens by ID.
func (c *Client) RevokeOwnToken(ctx context.Context, id string) (said string, err error) {
	out, err := answer[api.MessageAnswer](ctx, c, call{method: http.MethodDelete, path: ownTokens + "/" + segment(id)})
	return out.Message, err
}
