package client

import (
	"context"

	"github.com/deveronica/cvlab/ui/api"
)

// Stacks returns the Python stacks of an experiment's attempt. They are captured now if the attempt
// is running, and are otherwise those saved when it stalled. Attempt 0 selects the running attempt,
// or else the newest one with saved stacks.
func (c *Client) Stacks(ctx context.Context, id uint64, attempt int) (api.Stacks, error) {
	return Get[api.Stacks](ctx, c, api.QueuePath(id, "/stacks"), numbers(map[string]int64{"attempt": int64(attempt)}))
}
