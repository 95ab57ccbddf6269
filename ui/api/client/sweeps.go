package client

import (
	"context"
	"net/url"
	"strconv"

	"github.com/deveronica/cvlab/ui/api"
)

// Sweeps lists sweeps, newest first. An empty project or user matches all. If active is set,
// finished sweeps are omitted.
func (c *Client) Sweeps(ctx context.Context, project, user string, active bool) (api.SweepsAnswer, error) {
	q := url.Values{}
	if project != "" {
		q.Set("project", project)
	}
	if user != "" {
		q.Set("user", user)
	}
	if active {
		q.Set("active", "true")
	}
	return Get[api.SweepsAnswer](ctx, c, "/api/sweeps", q)
}

// Sweep returns the sweep that an experiment belongs to.
func (c *Client) Sweep(ctx context.Context, id uint64) (api.Sweep, error) {
	return Get[api.Sweep](ctx, c, "/api/sweeps/"+strconv.FormatUint(id, 10), nil)
}

// SweepResults returns the analysis of a sweep with up to limit of its best experiments.
func (c *Client) SweepResults(ctx context.Context, sweep uint64, limit int) (api.ResultTable, error) {
	return Get[api.ResultTable](ctx, c, "/api/results", url.Values{"sweep": {strconv.FormatUint(sweep, 10)}, "limit": {strconv.Itoa(limit)}, "analysis": {"true"}})
}

// Search returns the search that an experiment is a trial of.
func (c *Client) Search(ctx context.Context, id uint64) (api.SearchAnswer, error) {
	return Get[api.SearchAnswer](ctx, c, api.QueuePath(id, "/search"), nil)
}

// ExtendSearch adds trials to the search that the experiment id belongs to.
func (c *Client) ExtendSearch(ctx context.Context, id uint64, r api.ExtendRequest) (api.Added, error) {
	return c.submit(ctx, call{path: api.QueuePath(id, "/extend"), body: r, key: r.Key})
}
