package client

import (
	"context"
	"net/url"
	"strconv"

	"github.com/deveronica/cvlab/ui/api"
)

// Media lists the series of an experiment's pictures, videos, sounds, pages and tables. Without an attempt, those of all attempts together.
func (c *Client) Media(ctx context.Context, q FilesQuery) (api.Media, error) {
	return Get[api.Media](ctx, c, api.QueuePath(q.ID, "/media"), q.values())
}

// MediaFiles lists the files of a series from an offset on; only may name a step or a sample.
func (c *Client) MediaFiles(ctx context.Context, q FilesQuery, series string, only url.Values, offset int) (api.MediaFiles, error) {
	v := q.values()
	for name, values := range only {
		v[name] = values
	}
	v.Set("series", series)
	v.Set("offset", strconv.Itoa(offset))
	return Get[api.MediaFiles](ctx, c, api.QueuePath(q.ID, "/media/files"), v)
}

// Table gives the first rows of a CSV or TSV file, and its charts.
func (c *Client) Table(ctx context.Context, q FilesQuery, file string) (api.Table, error) {
	return Get[api.Table](ctx, c, api.QueuePath(q.ID, "/table/"+file), q.values())
}
