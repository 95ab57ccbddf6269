package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/deveronica/cvlab/ui/api"
)

type assistantKey struct{}

// ForAssistant returns a context that marks requests as made by a user's coding assistant. The
// audit log records the assistant's name.
func ForAssistant(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, assistantKey{}, name)
}

func assistantOf(ctx context.Context) string {
	name, _ := ctx.Value(assistantKey{}).(string)
	return name
}

// ConfigCopy returns a config that, when submitted, requests the same settings as an experiment.
func (c *Client) ConfigCopy(ctx context.Context, id uint64) (string, error) {
	resp, err := c.open(ctx, call{method: http.MethodGet, path: api.QueuePath(id, "/config"), query: url.Values{"copy": {"1"}}, accept: "text/plain"})
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	return string(text), err
}

// Differences returns the differences between the configs of experiments.
func (c *Client) Differences(ctx context.Context, ids []uint64) (api.Differences, error) {
	q := url.Values{}
	for _, id := range ids {
		q.Add("id", strconv.FormatUint(id, 10))
	}
	return Get[api.Differences](ctx, c, "/api/differences", q)
}
