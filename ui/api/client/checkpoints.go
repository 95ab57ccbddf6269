package client

import (
	"context"
	"net/http"

	"github.com/deveronica/cvlab/ui/api"
)

// DeleteCheckpoints deletes the checkpoints of ended runs on all machines, except for the best
// ones.
func (c *Client) DeleteCheckpoints(ctx context.Context, r api.DeleteCheckpointsRequest) (deleted api.DeletedCheckpoints, err error) {
	err = c.do(ctx, call{method: http.MethodPost, path: "/api/queue/delete-checkpoints", body: r, out: &deleted, index: &deleted.Index})
	return deleted, err
}
