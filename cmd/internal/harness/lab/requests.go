package lab

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// FailoverClient returns a client that retries across all nodes, starting with first.
func (l *Cluster) FailoverClient(first *Node) *client.Client {
	return l.Client(first, l.Except(first)...)
}

// Ready reports whether m's /readyz responds with 200 OK.
func (l *Cluster) Ready(ctx context.Context, m *Node) bool {
	status, _, err := l.Get(ctx, m, "/readyz")
	return err == nil && status == http.StatusOK
}

// Get sends a single raw GET request to m.
func (l *Cluster) Get(ctx context.Context, m *Node, path string) (status int, body string, err error) {
	return l.Request(ctx, m, http.MethodGet, path, nil)
}

// Request sends a single raw request to m, using m's token, and returns the unparsed response.
func (l *Cluster) Request(ctx context.Context, m *Node, method, path string, question []byte) (status int, body string, err error) {
	token, err := datadir.ReadToken(m.Dir)
	if err != nil {
		return 0, "", err
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+m.HTTP+path, bytes.NewReader(question))
	if err != nil {
		return 0, "", fmt.Errorf("request to %s: %w", m.Name, err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json")
	resp, err := l.HTTPClient().Do(req)
	if err != nil {
		return 0, "", fmt.Errorf("request to %s: %w", m.Name, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, "", fmt.Errorf("request to %s: %w", m.Name, err)
	}
	return resp.StatusCode, string(text), nil
}

// Client returns a client that tries m first and then others, using m's local token.
func (l *Cluster) Client(m *Node, others ...*Node) *client.Client {
	c, err := m.NewClient(l.Options.HTTP, 0, others...)
	l.Must(err)
	return c
}

// ClientNoRetry returns a client for m that does not retry.
func (l *Cluster) ClientNoRetry(m *Node) *client.Client {
	c, err := m.NewClient(l.Options.HTTP, 1)
	l.Must(err)
	return c
}

// HTTPClient returns the client for raw HTTP requests.
func (l *Cluster) HTTPClient() *http.Client {
	if l.Options.HTTP != nil {
		return l.Options.HTTP
	}
	return http.DefaultClient
}

// Status returns the cluster status as seen by m.
func (l *Cluster) Status(ctx context.Context, m *Node) (api.ClusterStatus, error) {
	return m.Status(ctx, l.HTTPClient())
}

// Detail returns one experiment as seen by m.
func (l *Cluster) Detail(ctx context.Context, m *Node, id uint64) (api.Detail, error) {
	d, err := l.ClientNoRetry(m).Get(ctx, id)
	if err != nil {
		return d, fmt.Errorf("get experiment %d on %s: %w", id, m.Name, err)
	}
	return d, nil
}

// DescribeAttempts formats the recorded attempts of an experiment.
func DescribeAttempts(d api.Detail) string {
	var text strings.Builder
	for _, a := range d.Attempts {
		fmt.Fprintf(&text, " attempt %d on %s, token %s, %s: %s;", a.Number, a.Node, a.Token, a.Class, a.Sentence)
	}
	return text.String()
}
