package client

import (
	"context"
	"net/url"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/ui/api"
)

// MeanTable returns the mean and standard deviation of metrics over groups of experiments.
func (c *Client) MeanTable(ctx context.Context, q api.TableQuery) (api.MeanTable, error) {
	v := url.Values{"by": q.By, "metric": q.Metrics, "include": q.Include}
	for name, value := range map[string]string{
		"project": q.Project, "sweep": joinIDs(q.Sweeps), "id": joinIDs(q.IDs), "text": q.Text, "zone": q.Zone,
		"user": q.User,
		"rank": q.Rank, "goal": q.Goal, "at": q.At, "sort": q.Sort, "format": q.Format, "language": q.Language,
	} {
		if value != "" {
			v.Set(name, value)
		}
	}
	for _, s := range q.Status {
		v.Add("status", string(s))
	}
	if q.Digits != nil {
		v.Set("digits", strconv.Itoa(*q.Digits))
	}
	if q.Percent {
		v.Set("percent", "true")
	}
	return Get[api.MeanTable](ctx, c, "/api/table", v)
}

func joinIDs(ids []uint64) string {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = strconv.FormatUint(id, 10)
	}
	return strings.Join(words, ",")
}
