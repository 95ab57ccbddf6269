package client

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"

	"github.com/coder/websocket"

	"github.com/deveronica/cvlab/executor/terminal"
	"github.com/deveronica/cvlab/ui/api"
)

// Screen describes a user's terminal.
type Screen struct {
	Rows, Columns int
	// From is the output offset at which to start. A negative value requests the most recent
	// output.
	From int64
}

// Terminal connects to the terminal of an interactive experiment, using the protocol of package
// terminal. It waits a few seconds for the experiment to start. After that, or if the experiment
// has ended, it returns an *api.Error with status 409.
func (c *Client) Terminal(ctx context.Context, id uint64, s Screen) (*websocket.Conn, error) {
	q := numbers(map[string]int64{terminal.RowsParameter: int64(s.Rows), terminal.ColumnsParameter: int64(s.Columns)})
	if s.From >= 0 {
		q.Set(terminal.FromParameter, strconv.FormatInt(s.From, 10))
	}
	return c.upgrade(ctx, api.QueuePath(id, "/terminal"), q, terminal.Protocol)
}

// Port connects to a port on which a running experiment listens, for use with terminal.Join. If
// nothing is listening, it returns an *api.Error with status 409.
func (c *Client) Port(ctx context.Context, id uint64, port int) (*websocket.Conn, error) {
	return c.upgrade(ctx, api.QueuePath(id, "/ports/"+strconv.Itoa(port)), nil, terminal.StreamProtocol)
}

// Listens returns nil if a running experiment listens on a port, and otherwise the same error as
// Port.
func (c *Client) Listens(ctx context.Context, id uint64, port int) error {
	_, err := Get[api.PortAnswer](ctx, c, api.QueuePath(id, "/ports/"+strconv.Itoa(port)), nil)
	return err
}

// upgrade tries each server in turn to open a WebSocket, starting with the one that responded last.
func (c *Client) upgrade(ctx context.Context, path string, query url.Values, protocol string) (*websocket.Conn, error) {
	var failed error
	for try := range c.Servers {
		i, e := c.server(try)
		conn, _, err := websocket.Dial(ctx, e.url(path, query, ""), &websocket.DialOptions{
			HTTPClient:   &http.Client{Transport: refusing{cmp.Or(e.Http.Transport, http.DefaultTransport)}},
			HTTPHeader:   http.Header{"Authorization": {"Bearer " + c.token}, "User-Agent": {"cvlab"}},
			Subprotocols: []string{protocol},
		})
		if err == nil {
			c.current.Store(i)
			return conn, nil
		}
		refusal, is := errors.AsType[*api.Error](err)
		if is {
			err = refusal
		}
		if (is && refusal.Status != http.StatusServiceUnavailable) || ctx.Err() != nil {
			return nil, err
		}
		failed = err
	}
	if _, answered := errors.AsType[*api.Error](failed); answered {
		return nil, failed
	}
	return nil, api.Unreachable(c.names(), failed)
}

// refusing is a transport that converts an error response into an error with all its details.
type refusing struct {
	http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t refusing) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.RoundTripper.RoundTrip(r)
	if err != nil || resp.StatusCode < http.StatusBadRequest {
		return resp, err
	}
	defer resp.Body.Close()
	return nil, problemOf(resp)
}
