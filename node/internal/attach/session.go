package attach

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"

	"github.com/coder/websocket"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/terminal"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Session implements server.Attachments.
func (a *Proxy) Session(ctx context.Context, node string, attempt fsm.Token) (net.Conn, error) {
	if node == a.Self {
		return a.localSession(ctx, attempt.String())
	}
	at := url.URL{Scheme: "http", Host: node, Path: sessionPath, RawQuery: url.Values{"attempt": {attempt.String()}}.Encode()}
	ws, _, err := websocket.Dial(ctx, at.String(), &websocket.DialOptions{
		HTTPClient:   &http.Client{Transport: checkedTransport{a.Peers.HTTP.Transport}},
		Subprotocols: []string{terminal.SSHProtocol},
	})
	if err != nil {
		return nil, fmt.Errorf("open a session on node %s: %w", node, err)
	}
	return terminal.Tunnel(ws), nil
}

// checkedTransport returns an error response as an error. The WebSocket library would keep only the
// start of its body.
type checkedTransport struct{ http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t checkedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.RoundTripper.RoundTrip(r)
	if err != nil || resp.StatusCode < http.StatusBadRequest {
		return resp, err
	}
	defer func() { _ = resp.Body.Close() }()
	return nil, refusedBy(resp)
}

// session connects another node, which has authorized the user, to a local attempt.
func (a *Proxy) session(w http.ResponseWriter, r *http.Request) error {
	conn, err := a.localSession(r.Context(), r.URL.Query().Get("attempt"))
	if err != nil {
		return err
	}
	ws, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: []string{terminal.SSHProtocol}})
	if err != nil {
		_ = conn.Close()
		return nil // Accept has already responded
	}
	terminal.Relay(r.Context(), ws, conn)
	return nil
}

// localSession starts an SSH server in a local attempt. The start is committed before the program
// is launched, so the supervisor may take a moment to appear.
func (a *Proxy) localSession(ctx context.Context, token string) (conn net.Conn, err error) {
	err = await(ctx, func() (bool, error) {
		conn, err = a.Runner.Session(ctx, token)
		return err == nil || rejection(err) != nil, err
	})
	if err == nil {
		return conn, nil
	}
	if rejected := rejection(err); rejected != nil {
		return nil, rejected
	}
	a.Logger.InfoContext(ctx, "cannot open a session", "error", err)
	return nil, api.NewError(http.StatusConflict, message.New("api.attach_not_running"), message.New("session.check_status"))
}

// rejection returns the response for an error that waiting would not resolve, and nil for others.
func rejection(err error) *api.Error {
	switch {
	case errors.Is(err, supervisor.ErrNoSessions):
		return api.NewError(http.StatusNotImplemented, message.New("session.old_supervisor"), message.New("session.old_supervisor_hint"))
	case errors.Is(err, supervisor.ErrNotAccepting):
		return api.NewError(http.StatusLocked, message.New("session.not_accepting"), message.New("session.check_status"))
	case errors.Is(err, supervisor.ErrTooManySessions):
		return api.NewError(http.StatusTooManyRequests, message.New("session.too_many"), message.New("session.too_many_hint"))
	}
	return nil
}
