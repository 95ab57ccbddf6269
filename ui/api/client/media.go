package client

import (
	"context"
	"maps"
	"net/url"
	"strconv"

	"github.com/deveronica/cvlab/ui/api"
)

// Media lists the series of an experiment's images, videos, audio, HTML pages and tables. If no
// attempt is specified, it combines all attempts.
func (c *Client) Media(ctx context.Context, q FilesQuery) (api.Media, error) {
	return Get[api.Media](ctx, c, api.QueuePath(q.ID, "/media"), q.values())
}

// MediaFiles lists the files of a series, starting at offset. only may filter by step or sample.
func (c *Client) MediaFiles(ctx context.Context, q FilesQuery, series string, only url.Values, offset int) (api.MediaFiles, error) {
	v := q.values()
	maps.Copy(v, only)
	v.Set("series", series)
	v.Set("offset", strconv.Itoa(offset))
	return Get[api.MediaFiles](ctx, c, api.QueuePath(q.ID, "/media/files"), v)
}

// Table returns the first rows of a CSV or TSV file, and its charts.
func (c *Client) Table(ctx context.Context, q FilesQuery, file string) (api.Table, error) {
	return Get[api.Table](ctx, c, api.QueuePath(q.ID, "/table/"+file), q.values())
}
