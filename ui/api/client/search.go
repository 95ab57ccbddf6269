package client

import (
	"context"

	"github.com/deveronica/cvlab/ui/api"
)

// Search returns the search that an experiment is a trial of.
func (c *Client) Search(ctx context.Context, id uint64) (api.SearchAnswer, error) {
	return Get[api.SearchAnswer](ctx, c, api.QueuePath(id, "/search"), nil)
}
