package client

import (
	"context"
	"crypto/rand"
	"net/http"
	"net/url"
	"strconv"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Add submits experiments. It is idempotent by the request's Key, or by a generated key if that is
// empty.
func (c *Client) Add(ctx context.Context, r api.AddRequest) (api.Added, error) {
	return c.submit(ctx, call{path: "/api/queue/add", body: r, key: r.Key, ask: r.Ask, follow: r.Followed})
}

// Rerun resubmits an experiment with its config and code. It is idempotent by the request's Key, or
// by a generated key if that is empty.
func (c *Client) Rerun(ctx context.Context, id uint64, r api.RerunRequest) (api.Added, error) {
	return c.submit(ctx, call{path: api.QueuePath(id, "/rerun"), body: r, key: r.Key, ask: r.Ask, follow: r.Followed})
}

// PreviewRerun returns what Rerun would create.
func (c *Client) PreviewRerun(ctx context.Context, id uint64, r api.RerunRequest) (api.Preview, error) {
	return answer[api.Preview](ctx, c, call{method: http.MethodPost, path: api.QueuePath(id, "/rerun/preview"), body: r})
}

// Like submits an interactive experiment with the code, environment, datasets and files of an
// earlier one. It is idempotent as Rerun is.
func (c *Client) Like(ctx context.Context, id uint64, r api.LikeRequest) (api.Added, error) {
	return c.submit(ctx, call{path: api.QueuePath(id, "/like"), body: r, key: r.Key, follow: r.Followed})
}

func (c *Client) submit(ctx context.Context, q call) (added api.Added, err error) {
	q.method = http.MethodPost
	q.out = &added
	q.index = &added.Index
	if q.key == "" {
		q.key = rand.Text()
	}
	err = c.do(ctx, q)
	return added, err
}

// Preview returns the experiments that Add would create, or the reason why it would fail.
func (c *Client) Preview(ctx context.Context, r api.AddRequest) (api.Preview, error) {
	return answer[api.Preview](ctx, c, call{method: http.MethodPost, path: "/api/queue/preview", body: r, key: r.Key})
}

// Queue lists one page of experiments.
func (c *Client) Queue(ctx context.Context, q api.QueueQuery) (api.Queue, error) {
	return Get[api.Queue](ctx, c, "/api/queue", QueueValues(q))
}

// QueueValues returns the query parameters of GET /api/queue for q.
func QueueValues(q api.QueueQuery) url.Values {
	v := numbers(map[string]int64{"sweep": int64(q.Sweep), "limit": int64(q.Limit)})
	for _, s := range q.Status {
		v.Add("status", string(s))
	}
	for key, value := range map[string]string{"project": q.Project, "user": q.User, "node": q.Node, "text": q.Text, "sort": q.Sort, "cursor": q.Cursor,
		"since": q.Since, "until": q.Until, "zone": q.Zone, "name": q.Name, "id": joinIDs(q.IDs)} {
		if value != "" {
			v.Set(key, value)
		}
	}
	return v
}

// Get returns one experiment with its attempts.
func (c *Client) Get(ctx context.Context, id uint64) (api.Detail, error) {
	return Get[api.Detail](ctx, c, api.QueuePath(id, ""), nil)
}

// Why explains why an experiment is pending.
func (c *Client) Why(ctx context.Context, id uint64) (api.Explanation, error) {
	return Get[api.Explanation](ctx, c, api.QueuePath(id, "/why"), nil)
}

// Diff returns the differences between two experiments.
func (c *Client) Diff(ctx context.Context, a, b uint64) (api.Diff, error) {
	return Get[api.Diff](ctx, c, api.QueuePath(a, "/diff/"+strconv.FormatUint(b, 10)), nil)
}

// Cancel cancels an experiment: immediately if it is pending, and as soon as its processes have
// exited if it is running.
func (c *Client) Cancel(ctx context.Context, id uint64, reason string) (api.Changed, error) {
	return c.Bulk(ctx, api.BulkRequest{Action: "cancel", IDs: []uint64{id}, Reason: message.Plain(reason)})
}

// Bulk applies one action to many experiments in a single step.
func (c *Client) Bulk(ctx context.Context, r api.BulkRequest) (api.Changed, error) {
	moved, err := c.Move(ctx, r)
	return moved.Changed, err
}

// Move is like Bulk for the move action, but also returns the experiments that were overtaken.
func (c *Client) Move(ctx context.Context, r api.BulkRequest) (moved api.Moved, err error) {
	err = c.do(ctx, call{method: http.MethodPost, path: "/api/queue/bulk", body: r, out: &moved, index: &moved.Index})
	return moved, err
}

// Delete deletes the files of finished runs or, in a dry run, only reports the runs and their size.
func (c *Client) Delete(ctx context.Context, r api.DeleteRequest) (deleted api.Deleted, err error) {
	err = c.do(ctx, call{method: http.MethodPost, path: "/api/queue/delete", body: r, out: &deleted, index: &deleted.Index})
	return deleted, err
}
