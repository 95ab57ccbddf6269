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

// Screen is where a person's terminal is.
type Screen struct {
	Rows, Columns int
	// From is the offset in the output from which on it wants to be told; below 0 it wants to see the newest part.
	From int64
}

// Terminal opens a conversation with the terminal of an interactive experiment, as package terminal describes it. It waits a few seconds for the
// experiment to start; after that, and for one that has ended, the error is an *api.Error with status 409.
func (c *Client) Terminal(ctx context.Context, id uint64, s Screen) (*websocket.Conn, error) {
	q := numbers(map[string]int64{terminal.RowsParameter: int64(s.Rows), terminal.ColumnsParameter: int64(s.Columns)})
	if s.From >= 0 {
		q.Set(terminal.FromParameter, strconv.FormatInt(s.From, 10))
	}
	return c.upgrade(ctx, api.QueuePath(id, "/terminal"), q, terminal.Protocol)
}

// Port opens a connection to a port on which a running experiment listens, for terminal.Join. While nothing listens there, the error is an *api.Error with
// status 409.
func (c *Client) Port(ctx context.Context, id uint64, port int) (*websocket.Conn, error) {
	return c.upgrade(ctx, api.QueuePath(id, "/ports/"+strconv.Itoa(port)), nil, terminal.StreamProtocol)
}

// Listens says whether a running experiment listens on a port; if not, the error is as that of Port.
func (c *Client) Listens(ctx context.Context, id uint64, port int) error {
	_, err := Get[api.PortAnswer](ctx, c, api.QueuePath(id, "/ports/"+strconv.Itoa(port)), nil)
	return err
}

// upgrade asks one server after another for a WebSocket, beginning with the one that answered last.
func (c *Client) upgrade(ctx context.Context, path string, query url.Values, protocol string) (*websocket.Conn, error) {
	var failed error
	for try := range c.Servers {
		i, e := c.server(try)
		conn, _, err := websocket.Dial(ctx, e.url(path, query), &websocket.DialOptions{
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
		if is && refusal.Status != http.StatusServiceUnavailable || ctx.Err() != nil {
			return nil, err
		}
		failed = err
	}
	if _, answered := errors.AsType[*api.Error](failed); answered {
		return nil, failed
	}
	return nil, api.Unreachable(c.names(), failed)
}

// refusing makes an error of an answer that is a refusal, with all that it says.
type refusing struct{ http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t refusing) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.RoundTripper.RoundTrip(r)
	if err != nil || resp.StatusCode < http.StatusBadRequest {
		return resp, err
	}
	defer resp.Body.Close()
	return nil, readProblem(resp)
}
