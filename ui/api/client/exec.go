package client

import (
	"context"
	"net"
	"net/http"

	"github.com/deveronica/cvlab/executor/terminal"
	"github.com/deveronica/cvlab/ui/api"
)

// SSH connects to a new SSH server inside a running experiment, on the machine with the given rank.
// The server accepts any user name without authentication, and its host key changes with each
// attempt. ctx applies only to connecting.
//
// Like Terminal, it waits a few seconds for the experiment to start. After that, or if the
// experiment has ended, it returns an *api.Error with status 409.
func (c *Client) SSH(ctx context.Context, id uint64, rank int) (net.Conn, error) {
	ws, err := c.upgrade(ctx, api.QueuePath(id, "/ssh"), numbers(map[string]int64{"rank": int64(rank)}), terminal.SSHProtocol)
	if err != nil {
		return nil, err
	}
	return terminal.Tunnel(ws), nil
}

// Exec runs a command inside a running experiment and returns its output. A request that may have
// reached a server is not repeated.
func (c *Client) Exec(ctx context.Context, id uint64, r api.ExecRequest) (api.ExecResult, error) {
	return answer[api.ExecResult](ctx, c, call{method: http.MethodPost, path: api.QueuePath(id, "/exec"), body: r, once: true})
}
