package client

import (
	"context"
	"net/url"
	"strconv"

	"github.com/deveronica/cvlab/ui/api"
)

// valuesPerPage is the maximum number of points in a response.
const valuesPerPage = 20_000

// CompleteSeries replaces the points of a series that Metrics has downsampled by all of its values.
func (c *Client) CompleteSeries(ctx context.Context, id uint64, attempt int, s *api.MetricSeries) error {
	if s.Min == nil {
		return nil
	}
	var steps, values []api.Number
	for uint64(len(steps)) < s.Count {
		q := url.Values{"key": {s.Key}, "attempt": {strconv.Itoa(attempt)}, "points": {strconv.Itoa(valuesPerPage)}, "offset": {strconv.Itoa(len(steps))}}
		m, err := Get[api.Metrics](ctx, c, api.QueuePath(id, "/metrics"), q)
		if err != nil || len(m.Series) != 1 || len(m.Series[0].Steps) == 0 {
			return err
		}
		steps, values = append(steps, m.Series[0].Steps...), append(values, m.Series[0].Values...)
	}
	s.Steps = steps
	s.Values = values
	s.Wall = nil
	s.Min = nil
	s.Max = nil
	s.Mean = nil
	return nil
}
