// Package peer carries requests between nodes as HTTP over the mesh. It provides the client and the
// server; each component registers its own handlers.
package peer

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"time"
)

// Client requests data that is not in the replicated state from other nodes. It uses HTTP over the
// mesh, so both ends are members authenticated by key. The host name in its URLs is a node ID.
type Client struct {
	HTTP   *http.Client
	logger *slog.Logger
}

// Dialer opens a stream to a member.
type Dialer func(ctx context.Context, nodeID string) (net.Conn, error)

// NewClient returns a client that connects to nodes with dial.
func NewClient(dial Dialer, logger *slog.Logger) *Client {
	t := &http.Transport{
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			id, _, err := net.SplitHostPort(addr)
			if err != nil {
				return nil, fmt.Errorf("dial peer %q: %w", addr, err)
			}
			return dial(ctx, id)
		},
		MaxIdleConnsPerHost: 16,
		// Exceeds the renewal interval; idle connections cost the peer memory.
		IdleConnTimeout:       15 * time.Second,
		ResponseHeaderTimeout: 15 * time.Second,
	}
	return &Client{HTTP: &http.Client{Transport: t}, logger: logger}
}

// Close closes idle connections.
func (p *Client) Close() { p.HTTP.CloseIdleConnections() }

// Get sends a GET request to a node. The caller must close the response body.
func (p *Client) Get(ctx context.Context, node, path string, query url.Values) (*http.Response, error) {
	return p.do(ctx, http.MethodGet, node, path, query, nil)
}

func (p *Client) do(ctx context.Context, method, node, path string, query url.Values, body io.Reader) (*http.Response, error) {
	u := url.URL{Scheme: "http", Host: node, Path: path, RawQuery: query.Encode()}
	req, err := http.NewRequestWithContext(ctx, method, u.String(), body)
	if err != nil {
		return nil, fmt.Errorf("request to node %s: %w", node, err)
	}
	resp, err := p.HTTP.Do(req)
	if err != nil {
		return nil, fmt.Errorf("request to node %s: %w", node, err)
	}
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<10))
		resp.Body.Close()
		return nil, fmt.Errorf("request to node %s: %w", node, &StatusError{resp.StatusCode, string(bytes.TrimSpace(text))})
	}
	return resp, nil
}

// StatusError is an error response from another node.
type StatusError struct {
	Status int
	Text   string
}

// Error implements error.
func (e *StatusError) Error() string {
	return fmt.Sprintf("%d %s: %s", e.Status, http.StatusText(e.Status), e.Text)
}

// GetJSON requests one JSON value from a node and decodes it into v.
func (p *Client) GetJSON(ctx context.Context, node, path string, query url.Values, v any) error {
	resp, err := p.Get(ctx, node, path, query)
	if err != nil {
		return err
	}
	return readAnswer(resp, node, path, v)
}

// PostJSON sends v to a node as JSON and decodes the JSON response.
func (p *Client) PostJSON(ctx context.Context, node, path string, v, answer any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("request to node %s: %w", node, err)
	}
	resp, err := p.do(ctx, http.MethodPost, node, path, nil, bytes.NewReader(body))
	if err != nil {
		return err
	}
	return readAnswer(resp, node, path, answer)
}

func readAnswer(resp *http.Response, node, path string, v any) error {
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, 64<<20))
	if err == nil {
		err = json.Unmarshal(data, v)
	}
	if err != nil {
		return fmt.Errorf("request to node %s for %s: %w", node, path, err)
	}
	return nil
}

// Leadership reports the leader as known to this machine.
type Leadership interface {
	ID() string
	Leader() (id string, known bool)
	LeaderChanged() <-chan struct{}
}

// LeaderTimeout bounds how long a web UI request waits for the leader before it falls back to local
// data.
const LeaderTimeout = time.Second

// AskLeader requests a JSON value from the leader. If it returns false, the caller should use local
// data.
func (p *Client) AskLeader(ctx context.Context, member Leadership, path string, query url.Values, v any) bool {
	id, known := member.Leader()
	if !known || id == member.ID() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, LeaderTimeout)
	defer cancel()
	if err := p.GetJSON(ctx, id, path, query, v); err != nil {
		p.logger.DebugContext(ctx, "the leader did not respond; using local data", "path", path, "error", err)
		return false
	}
	return true
}
