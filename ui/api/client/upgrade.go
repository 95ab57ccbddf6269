package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/ui/api"
)

// SendProgram uploads a binary to the contacted node, which validates it. Unless keep is set, the
// node then discards it.
func (c *Client) SendProgram(ctx context.Context, content io.Reader, keep bool) (api.Program, error) {
	q := url.Values{}
	if !keep {
		q.Set("dry_run", "1")
	}
	var p api.Program
	err := c.send(ctx, api.ProgramPath, q, "application/octet-stream", content, &p)
	return p, err
}

// ProgramOf describes the binary that a machine runs.
func (c *Client) ProgramOf(ctx context.Context, node string) (api.ProgramOf, error) {
	return Get[api.ProgramOf](ctx, c, nodePath(node, "/program"), nil)
}

// TakeProgram makes a machine, specified by ID, fetch and validate a binary or switch to it.
// ProgramOf reports the outcome. It tries each server in turn, since any of them may have just
// restarted.
func (c *Client) TakeProgram(ctx context.Context, node string, step api.ProgramStep) (api.ProgramOf, error) {
	var of api.ProgramOf
	body, err := json.Marshal(step)
	if err != nil {
		return of, fmt.Errorf("encode request: %w", err)
	}
	for try := range 6 + len(c.Servers) {
		err = c.send(ctx, nodePath(node, "/program"), nil, "application/json", bytes.NewReader(body), &of)
		if no, refused := errors.AsType[*api.Error](err); err == nil || (refused && no.Status != http.StatusServiceUnavailable) {
			return of, err
		}
		c.current.Add(1)
		if late := backoff.Sleep(ctx, retryPause(try, true)); late != nil {
			return of, late
		}
	}
	return of, err
}
