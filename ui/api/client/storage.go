package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/deveronica/cvlab/ui/api"
)

// Storage returns what fills the disks, and what would be lost with each machine. If node is not
// empty, it covers only that machine, and checks it more thoroughly.
func (c *Client) Storage(ctx context.Context, node string) (api.Storage, error) {
	q := url.Values{}
	if node != "" {
		q.Set("node", node)
	}
	return Get[api.Storage](ctx, c, "/api/storage", q)
}

// HandOver drains a machine and makes it copy whatever only it has to the others. Repeat the call
// for the progress. Resume ends the handover.
func (c *Client) HandOver(ctx context.Context, node string) (api.Handover, error) {
	return answer[api.Handover](ctx, c, call{method: http.MethodPost, path: nodePath(node, "/handover")})
}

// RemoveMachine is like RemoveNode, and also returns what was lost.
func (c *Client) RemoveMachine(ctx context.Context, node string, d api.Departure) (api.MessageAnswer, error) {
	return c.depart(ctx, call{method: http.MethodDelete, path: nodePath(node, "")}, d)
}

// LeaveCluster is like Leave, and also returns what was lost.
func (c *Client) LeaveCluster(ctx context.Context, acceptLoss bool) (api.MessageAnswer, error) {
	return c.depart(ctx, call{method: http.MethodPost, path: "/api/cluster/leave"}, api.Departure{AcceptLoss: acceptLoss})
}

func (c *Client) depart(ctx context.Context, q call, d api.Departure) (api.MessageAnswer, error) {
	q.query = url.Values{}
	for name, on := range map[string]bool{"off": d.Off, "accept_loss": d.AcceptLoss} {
		if on {
			q.query.Set(name, "true")
		}
	}
	return answer[api.MessageAnswer](ctx, c, q)
}

// Export returns a tar archive with the directory of a finished run. omit may name files, code and
// metrics. The caller must close the result.
func (c *Client) Export(ctx context.Context, id uint64, omit ...string) (io.ReadCloser, error) {
	q := url.Values{"id": {strconv.FormatUint(id, 10)}, "omit": omit}
	resp, err := c.open(ctx, call{method: http.MethodGet, path: "/api/export", query: q, accept: "*/*"})
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}
